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
  def head = `git -C #{@root} rev-parse HEAD`.chomp
  def runs = File.readlines("#{@root}/target/runs", chomp: true)

  def check(name, command = 'echo 2 examples', **options)
    Release::Check.new(name: name, command: "out=#{@root}/target; echo #{name} >>$out/runs; #{command}",
                       counts: { 'examples' => /(\d+) examples/ }, **options)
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
    qualification, stamp = qualify(checks), /#{head[0, 8]} \| \d{4}-\d\d-\d\d/
    expect(qualification.table.lines(chomp: true).drop(2).map { |line| line.sub(stamp, 'DAY') }).to eq(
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

  it 'kills a check that ignores SIGTERM, and a child that does' do
    deaf = 'trap "" TERM; echo $BASHPID >>$out/pids; while :; do sleep 0.1; done'
    qualification = qualify([check('deaf', deaf), check('parent', "(#{deaf}) & wait")], time_limit: 1, grace: 1)
    expect(qualification.table.scan('failed: stopped after 1 s').size).to eq(2)
    states = File.readlines("#{@root}/target/pids", chomp: true).map { |pid| `ps -o state= -p #{pid}`.strip }
    expect(states).to match([/\AZ?\z/] * 2)
  end

  it 'resumes with the checks that have not passed' do
    checks = [check('first'), check('second', 'test -e $out/fixed; echo 1 examples')]
    qualify(checks)
    shell('touch target/fixed')
    expect([qualify(checks).exit_code, runs]).to eq([0, %w[first second second]])
  end

  it 'passes a row only when all of its parts have passed, and repeats only the others' do
    checks = [check('row/first'), check('row/second', 'test -e $out/fixed; echo 1 examples')]
    expect(qualify(checks, 'row/first')).to have_attributes(exit_code: 3, table: /not run: 1 of 2 parts/)
    expect(qualify(checks)).to have_attributes(exit_code: 1, table: %r{failed: row/second})
    shell('touch target/fixed')
    expect(qualify(checks)).to have_attributes(exit_code: 0, table: /^\| row \| \h+ \| [\d-]+ \| 3 examples \| passed/)
    expect(runs).to eq(%w[row/first row/second row/second])
  end

  it 'runs three labs at once, and every other check alone' do
    meet = 'until [ $(grep -c lab $out/runs) = 3 ]; do sleep 0.1; done; sleep 1; echo ended >>$out/runs'
    qualify([*(1..3).map { |n| check("lab#{n}", meet, labs: 1) }, check('alone')], time_limit: 60)
    expect(runs.drop(3)).to eq(%w[ended ended ended alone])
  end

  it 'keeps a result and its commit when the branch moves, and resumes only on the same commit' do
    checks, first = [check('one'), check('two')], head
    qualify(checks, 'one')
    commit
    expect([qualify(checks).commit, runs]).to eq([first, %w[one two]])
    shell('touch code')
    commit
    expect(described_class.new(@root, checks))
      .to have_attributes(exit_code: 3, table: /one \| #{first[0, 8]} .* passed.*\n.*two \| #{first[0, 8]} .* passed/)
    expect([qualify(checks, commit: first).exit_code, runs]).to eq([0, %w[one two]])
    expect(qualify(checks, 'two').table).to match(/one \| #{first[0, 8]} .*\n.*two \| #{head[0, 8]} /)
    expect([qualify(checks).exit_code, runs]).to eq([0, %w[one two two one]])
  end

  it 'tests the commit, whatever happens to the checkout meanwhile' do
    shell('echo 1 examples >code')
    commit
    shell('echo 2 examples >code')
    checks = [check('editing', "echo 3 examples >#{@root}/code; cat code"), check('later', 'cat code')]
    expect(qualify(checks).table.scan(/(\d) examples \| passed/).flatten).to eq(%w[1 1])
  end

  it 'repeats a check that has tested nothing' do
    checks = [check('empty', 'cat $out/count || true')]
    expect(qualify(checks).exit_code).to eq(1)
    shell('echo 1 examples >target/count')
    expect(qualify(checks).exit_code).to eq(0)
  end

  it 'refuses to run while a check of another run is alive' do
    qualify([check('leaving', 'setsid sleep 60 & echo $! >$out/pid; echo 1 examples')])
    expect { described_class.new(@root, [check('next')]).run }.to raise_error(described_class::Refused, /another run/)
  ensure
    Process.kill('KILL', Integer(File.read("#{@root}/target/pid")))
  end

  it 'refuses a commit that does not exist' do
    expect { described_class.new(@root, [], commit: 'nothing') }.to raise_error(described_class::Refused, /nothing/)
  end

  it 'keeps the committed results on another machine, also if that lacks a tool' do
    version = "#{@root}/target/version"
    checks = [check('tool', versions: "cat #{version}", needs: { 'tool' => "test -e #{version}" })]
    shell('mkdir target; echo 1 >target/version')
    qualify(checks)
    commit
    shell('rm -r target')
    expect(qualify(checks, 'tool').exit_code).to eq(0)
    expect(File.read("#{@root}/#{described_class::TABLE}")).to match(/tool .* passed \| 1 /)
  end

  it 'keeps a failure on a machine that lacks the tool, and names the part that needs one' do
    needs = { 'tool' => "test -e #{@root}/target/tool" }
    checks = [check('bad', 'false', needs: needs), check('row/first'), check('row/second', needs: needs)]
    shell('mkdir target; touch target/tool')
    qualify(checks, 'bad')
    shell('rm target/tool')
    expect(qualify(checks).table).to match(%r{bad .* failed.*\n.* not run: 1 of 2 parts; row/second: needs tool})
  end

  it 'compiles every package, and runs 180 chaos schedules on the compiled servers' do
    commands = Release.checks_of('HEAD').map(&:command).join("\n")
    expect(Release.checks_of('HEAD').select { |check| check.row == 'compile' }.map { |check| check.command.split.last })
      .to match_array(Dir.children(File.join(RELEASE_DIR, 'packages')) - ['rust-1-linux'])
    expect(commands.scan(/chaos (\d+) --seed/).sum { |count,| Integer(count) }).to eq(180)
    expect(commands.lines.grep(%r{ci/chaos })).to all(include('ci/setup servers'))
  end
end
