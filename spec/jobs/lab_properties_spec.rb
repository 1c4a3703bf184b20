# frozen_string_literal: true

require 'ostruct'
require 'tmpdir'
require_relative '../../ci/lab.d/lab'
require_relative '../../ci/lab.d/director'

RSpec.describe "The lab's director" do
  it 'refuses to deploy properties that no job declares' do
    declared = { 'mariadb.seeded_users.app' => {}, 'proxy.drain.delay' => '0s', 'backup.s3' => { 'bucket' => 'b' } }
    undeclared = { 'mariadb.drain.graze' => '1s', 'backup.azure' => { 'bucket' => 'b' }, 'mysql.port' => 3306 }
    Dir.mktmpdir do |dir|
      lab = OpenStruct.new(dir: dir, release: RELEASE_DIR, series: OpenStruct.new(ops: []), patched_galera?: true)
      director = Lab::Director.new(lab, 'ops' => Lab::OpsFiles.minimal, 'properties' => declared.merge(undeclared))
      expect { director.deploy(start: true, force: false, first: nil, recreate: false, move: [], skip_drain: false) }
        .to raise_error(Lab::Error, 'no job spec declares backup.azure.bucket, mariadb.drain.graze, mysql.port')
    end
  end
end
