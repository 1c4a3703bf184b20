//! Instructions for the operator, with the shell commands that carry them out.

use crate::shell_commands::ShellCommand;

/// One sentence of advice for the operator, and the shell commands that carry it out.
pub struct OperatorInstruction {
    pub text: String,
    pub commands: Vec<String>,
}

impl OperatorInstruction {
    pub fn new(text: String, commands: &[ShellCommand]) -> OperatorInstruction {
        let mut instruction = OperatorInstruction { text, commands: Vec::new() };
        for command in commands {
            if !instruction.commands.contains(&command.command_line) {
                instruction.commands.push(command.command_line.clone());
            }
        }
        instruction
    }

    /// Renders the instruction on one line, with each command in backticks.
    pub fn render_inline(&self) -> String {
        let commands: Vec<String> = self.commands.iter().map(|command| format!("`{command}`")).collect();
        if commands.is_empty() { self.text.clone() } else { format!("{}: {}", self.text, commands.join(" and ")) }
    }

    /// Returns the commands as lines to paste into a shell. A chain of commands is broken after each `&&`.
    pub fn command_lines(&self) -> impl Iterator<Item = &str> {
        self.commands.iter().flat_map(|command| command.split_inclusive(" && ")).map(str::trim_end)
    }
}
