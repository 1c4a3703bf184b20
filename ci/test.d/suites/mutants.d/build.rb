# frozen_string_literal: true

require 'fileutils'
require_relative 'mutant'

module Mutants
  # Builds the unit test executables once, with all mutants. Each function starts with a `match` that selects a mutated
  # copy of its body. One build per mutant, as in cargo-mutants, would take a day.
  class Build
    TREE = File.join(OUT, 'tree')
    # The packages whose tests run. Each executable also exercises the mutants in the crates that it depends on.
    PACKAGES = %w[galera protocol supervisor diagnostics galera-backup].freeze
    CARGO = %w[cargo test --locked --lib --no-run --quiet --message-format json] + PACKAGES.flat_map do |name|
      ['--package', name, '--config', "profile.dev.package.#{name}.opt-level=0", '--config',
       "profile.dev.package.#{name}.debug=false"]
    end
    MARKER = %r{/\*mutant (\d+)\*/}

    # The path of each crate's test executable by the crate's directory, and the mutants that compiled.
    attr_reader :executables, :mutants

    def initialize(mutants)
      @mutants = mutants
      FileUtils.mkdir_p(TREE)
      # rustc checks types before borrows, and a crate only after its dependencies, so it takes several rounds to remove
      # all mutants that do not compile.
      compile until @executables
    end

    private

    def compile
      write_tree
      warn "compiling #{mutants.size} mutants"
      output, status = Open3.capture2({ 'CARGO_TARGET_DIR' => File.dirname(OUT) }, *CARGO, chdir: TREE,
                                      err: File.join(OUT, 'build.log'))
      messages = output.lines.map { |line| JSON.parse(line) }
      if status.success?
        @executables = messages
          .select { |message| message['executable'] }
          .to_h { |message| [File.dirname(message['manifest_path']), message['executable']] }
        return
      end
      errors = messages
        .filter_map { |message| message['message'] }
        .select { |message| message['level'] == 'error' && message['spans'].any? }
      errors_by_mutant = errors.group_by { |error| mutant_number_at(error['spans'].find { |span| span['is_primary'] }) }
      if errors_by_mutant.empty? || errors_by_mutant[0]
        Mutants.fail!("the build failed; see #{OUT}/build.log\n#{errors_by_mutant[0]&.map { |e| e['rendered'] }&.join}")
      end
      @mutants = mutants.reject { |mutant| errors_by_mutant.key?(mutant.number) }
    end

    # Returns the number of the mutant that contains a compiler span, or 0 for unmutated code.
    def mutant_number_at(span)
      span = span['expansion']['span'] while span['expansion']
      File.binread(File.join(TREE, span['file_name']), span['byte_start']).scan(MARKER).flatten.last.to_i
    end

    def write_tree
      system('rsync', '-rlc', '--delete', *%w[Cargo.toml Cargo.lock README.md src spec docs jobs], TREE,
             exception: true)
      mutants.group_by(&:file).each do |file, all|
        text = all.first.text.dup
        all.group_by(&:body).values
          .flat_map { |function_mutants| insertions(function_mutants) }.sort
          .reverse_each { |offset, code| text.insert(offset, code) }
        File.write(File.join(TREE, file), text)
      end
      mutants.map { |mutant| mutant.file[%r{\Asrc/[^/]+}] }.uniq
        .each { |dir| add_switch(File.join(TREE, dir, 'lib.rs')) }
    end

    def add_switch(crate_root)
      File.write(crate_root, "#![allow(warnings, unconditional_panic, arithmetic_overflow)]\n" \
                             "#{File.read(crate_root)}/*mutant 0*/\n#{File.read(File.join(__dir__, 'switch.rs'))}")
    end

    def insertions(function_mutants)
      first = function_mutants.first
      # All returns from a function need the same type, but each closure has its own, so collect iterators into a Vec.
      item = first.return_type[/\A-> impl \w*Iterator<Item ?= ?(.*?)>( ?\+.*)?\z/, 1]
      open, close = item ? ["Vec::<#{item}>::from_iter({", '}).into_iter()'] : %w[{ }]
      arms = function_mutants.map do |mutant|
        "/*mutant #{mutant.number}*/ #{mutant.number} => return #{open}#{mutant.mutated_body}#{close},\n"
      end
      [[first.body.begin,
        "match crate::mutant(#{first.function.inspect}) {\n#{arms.join}/*mutant 0*/ _ => {} }; #{open}"],
       [first.body.end, close]]
    end
  end
end
