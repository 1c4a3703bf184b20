# frozen_string_literal: true

require 'digest'

RSpec.describe 'The frozen samples' do
  Dir[File.join(RELEASE_DIR, 'spec/frozen/*/')].each do |dir|
    it "of #{File.basename(dir)} have not changed" do
      recorded = File.readlines(File.join(dir, 'SHA256SUMS'), chomp: true).to_h { |line| line.split('  ', 2).reverse }
      files = Dir.glob('**/*', base: dir).select { |file| File.file?(File.join(dir, file)) } - ['SHA256SUMS']
      actual = files.to_h { |file| [file, Digest::SHA256.file(File.join(dir, file)).hexdigest] }
      changed = ((actual.to_a - recorded.to_a) + (recorded.to_a - actual.to_a)).map(&:first).uniq
      expect(changed).to be_empty,
                         'Deployed releases have written these formats, ' \
                         "so change the code instead (docs/development/formats.md): #{changed}"
    end
  end
end
