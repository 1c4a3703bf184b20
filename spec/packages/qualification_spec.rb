# frozen_string_literal: true

require 'tmpdir'
require_relative '../../ci/release.d/checks'

RSpec.describe Release::Qualification do
  around do |example|
    Dir.mktmpdir do |root|
      @root = root
      File.write("#{root}/.gitignore", "target\n")
      shell('git init --quiet; git add .')
      commit
      example.run
    end
  end

  def shell(script) = system('sh', '-ec', script, chdir: @root, exception: true)
  def commit = shell('git add .; git -c user.name=a -c user.email=a@example.com commit --quiet -m change')
  def runs = File.readlines("#{@root}/target/runs", chomp: true)

  def check(name, command = 'echo 2 examples', **options)
    Release::Check.new(name: name, command: "echo #{name} >>target/runs; #{command}",
                       inputs: [/./], counts: { 'examples' => /(\d+) examples/ }, **options)
  end

  def qualify(checks, *names, **options)
    described_class.new(@root, checks, **options).tap do |qualification|
      expect { qualification.run(names) }.to output.to_stderr
    end
  end

  it 'reports as passed only a check that has run completely' do
    checks = [check('good', 'echo 2 examples; echo 3 examples', versions: 'echo 10.11'),
              check('bad', 'echo 1 examples; false'), check('empty', 'true'),
              check('partial', 'echo 4 examples, 1 pending'), check('absent', needs: { 'bosh' => 'false' })]
    qualification = qualify(checks)
    expect(qualification.table.lines(chomp: true).drop(2).map { |line| line.sub(/\d{4}-\d\d-\d\d/, 'DAY') }).to eq(
      ['| good | DAY | 5 examples | passed | 10.11 |',
       '| bad | DAY | 1 examples | failed |  |',
       '| empty | DAY |  | failed: it tested nothing |  |',
       '| partial | DAY | 4 examples | not run: in part (1 pending) |  |',
       '| absent | DAY |  | not run: needs bosh |  |']
    )
    exit_codes = [checks, checks.values_at(0, 4), checks.take(1)].map { |it| described_class.new(@root, it).exit_code }
    expect(exit_codes).to eq([1, 3, 0])
  end

  it 'stops a check that hangs, and continues with the next' do
    qualification = qualify([check('hanging', 'sleep 600; true'), check('next')], time_limit: 2)
    expect(qualification.table).to match(/hanging .* failed: stopped after 2 s .*\n.*next .* passed/)
  end

  it 'resumes with the checks that have not passed' do
    checks = [check('first'), check('second', 'test -e target/fixed; echo 1 examples')]
    qualify(checks)
    shell('touch target/fixed')
    expect([qualify(checks).exit_code, runs]).to eq([0, %w[first second second]])
  end

  it 'passes a row only when all of its parts have passed, and repeats only the others' do
    checks = [check('row/first'), check('row/second', 'test -e target/fixed; echo 1 examples')]
    expect(qualify(checks, 'row/first')).to have_attributes(exit_code: 3, table: /not run: 1 of 2 parts/)
    expect(qualify(checks)).to have_attributes(exit_code: 1, table: %r{failed: row/second})
    shell('touch target/fixed')
    expect(qualify(checks)).to have_attributes(exit_code: 0, table: /^\| row \| [\d-]+ \| 3 examples \| passed/)
    expect(runs).to eq(%w[row/first row/second row/second])
  end

  it 'runs three labs at once, and every other check alone' do
    meet = 'until [ $(grep -c lab target/runs) = 3 ]; do sleep 0.1; done; sleep 1; echo ended >>target/runs'
    qualify([*(1..3).map { |n| check("lab#{n}", meet, labs: 1) }, check('alone')], time_limit: 60)
    expect(runs.drop(3)).to eq(%w[ended ended ended alone])
  end

  it 'repeats only the checks whose inputs or versions have changed' do
    checks = [check('code', inputs: [/\Acode/]), check('text', inputs: [/\Atext/]), check('all'),
              check('tool', inputs: [], versions: 'cat target/version')]
    shell('mkdir target; echo 1 >target/version')
    qualify(checks)
    commit
    expect(described_class.new(@root, checks).exit_code).to eq(0)
    shell('touch text; echo 2 >target/version')
    commit
    expect(described_class.new(@root, checks))
      .to have_attributes(exit_code: 3, table: /code .* passed.*\n.*text .* out of date/)
    expect([qualify(checks).exit_code, runs.drop(4)]).to eq([0, %w[text all tool]])
  end

  it 'keeps the committed results on another machine, also if that lacks a tool' do
    checks = [check('tool', versions: 'cat target/version', needs: { 'tool' => 'test -e target/version' })]
    shell('mkdir target; echo 1 >target/version')
    qualify(checks)
    commit
    shell('rm -r target')
    expect(described_class.new(@root, checks).tap { |it| it.run(['tool']) }.exit_code).to eq(0)
    expect(File.read("#{@root}/#{described_class::TABLE}")).to match(/tool .* passed \| 1 /)
  end

  it 'lets the results be committed while a check runs, but not its inputs' do
    git = 'git add .; git -c user.name=a -c user.email=a@example.com commit --quiet -m change; echo 1 examples'
    expect(qualify([check('first'), check('second', git)]).exit_code).to eq(0)
    expect(qualify([check('third', "touch code; #{git}")]).table).to match(/third .* not run/)
  end

  it 'runs no cluster again for a document outside the guide' do
    affected = ->(path) { Release::CHECKS.select { |check| check.inputs.any? { |it| it.match?(path) } }.map(&:name) }
    expect(%w[README.md docs/development/testing.md].map(&affected))
      .to all(eq(%w[gate/without-labs extended/without-labs extended/packages]))
    expect(affected.call('src/protocol/timers.rs')).to eq(Release::CHECKS.map(&:name))
    expect(affected.call('spec/cluster/proxy_spec.rb').grep(/extended|chaos/))
      .to eq(%w[extended/without-labs extended/packages extended/proxy])
  end

  it 'refuses a checkout with changes, and after a later one drops only the checks that it can affect' do
    checks = [check('writing', 'echo 1 examples; touch stray'), check('later'), check('other', inputs: [/\Acode/])]
    expect(qualify(checks).table).to match(/writing .* not run.*\n.*later .* not run.*\n.*other .* passed/)
    expect(runs).to eq(%w[writing other])
    expect { described_class.new(@root, []) }.to raise_error(described_class::Refused, /stray/)
  end

  it 'keeps a failure on a machine that lacks the tool, and names the part that needs one' do
    needs = { 'tool' => 'test -e target/tool' }
    checks = [check('bad', 'false', needs: needs), check('row/first'), check('row/second', needs: needs)]
    shell('mkdir target; touch target/tool')
    qualify(checks, 'bad')
    shell('rm target/tool')
    expect(qualify(checks).table).to match(%r{bad .* failed.*\n.* not run: 1 of 2 parts; row/second: needs tool})
  end

  it 'compiles every package, and runs 130 chaos schedules on the compiled Galera' do
    commands = Release::CHECKS.map(&:command).join("\n")
    expect(Release::CHECKS.select { |check| check.row == 'compile' }.map { |check| check.command.split.last })
      .to match_array(Dir.children(File.join(RELEASE_DIR, 'packages')) - ['rust-1-linux'])
    expect(commands.scan(/chaos (\d+) --seed/).sum { |count,| Integer(count) }).to eq(130)
    expect(commands.lines.grep(%r{ci/chaos })).to all(include('LAB_COMPILED=galera-4'))
  end
end
