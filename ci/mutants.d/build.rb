# frozen_string_literal: true

require 'fileutils'
require_relative 'mutant'

module Mutants
  # One build of the unit tests that holds all changes: each function begins with a switch between changed copies of its body.
  # A build for each change, as cargo-mutants makes them, would take a day.
  class Build
    TREE = File.join(OUT, 'tree')
    CARGO = %w[cargo test --locked --lib --no-run --quiet --message-format json --config profile.dev.package.mariadb-galera.opt-level=0
               --config profile.dev.package.mariadb-galera.debug=false].freeze
    MARK = %r{/\*mutant (\d+)\*/}

    # The executable of the tests, and the changes in it: those that compile.
    attr_reader :tests, :mutants

    def initialize(mutants)
      @mutants = mutants
      FileUtils.mkdir_p(TREE)
      # Types are checked before borrows, so the compiler does not tell of all at once.
      compile until @tests
    end

    private

    def compile
      write
      warn "compiling #{mutants.size} changes"
      said, = Open3.capture2({ 'CARGO_TARGET_DIR' => File.dirname(OUT) }, *CARGO, chdir: TREE, err: File.join(OUT, 'build.log'))
      messages = said.lines.map { |line| JSON.parse(line) }
      @tests = messages.filter_map { |message| message['executable'] }.last and return
      errors = messages.filter_map { |message| message['message'] }.select { |message| message['level'] == 'error' && message['spans'].any? }
      wrong = errors.group_by { |error| number_at(error['spans'].find { |span| span['is_primary'] }) }
      Mutants.give_up("it does not compile; #{OUT}/build.log\n#{wrong[0]&.map { |e| e['rendered'] }&.join}") if wrong.empty? || wrong[0]
      @mutants = mutants.reject { |mutant| wrong.key?(mutant.number) }
    end

    # In which change that is; 0 in none.
    def number_at(span)
      span = span['expansion']['span'] while span['expansion']
      File.binread(File.join(TREE, span['file_name']), span['byte_start']).scan(MARK).flatten.last.to_i
    end

    def write
      system('rsync', '-rlc', '--delete', *%w[Cargo.toml Cargo.lock README.md src spec docs jobs], TREE, exception: true)
      File.write(File.join(TREE, 'src/lib.rs'), "#![allow(warnings, unconditional_panic, arithmetic_overflow)]\n" \
                                                "#{File.read('src/lib.rs')}#{File.read(File.join(__dir__, 'switch.rs'))}")
      mutants.group_by(&:file).each do |file, all|
        text = all.first.text.dup
        all.group_by(&:body).values.flat_map { |of_one| insertions(of_one) }.sort.reverse_each { |at, what| text.insert(at, what) }
        File.write(File.join(TREE, file), text)
      end
    end

    def insertions(of_one)
      it = of_one.first
      # All ways out of a function have one type, and no two closures have.
      item = it.returns[/\A-> impl \w*Iterator<Item ?= ?(.*?)>( ?\+.*)?\z/, 1]
      open, close = item ? ["Vec::<#{item}>::from_iter({", '}).into_iter()'] : %w[{ }]
      arms = of_one.map { |mutant| "/*mutant #{mutant.number}*/ #{mutant.number} => return #{open}#{mutant.changed_body}#{close},\n" }
      [[it.body.begin, "match crate::mutant(#{it.function.inspect}) {\n#{arms.join}/*mutant 0*/ _ => {} }; #{open}"], [it.body.end, close]]
    end
  end
end
