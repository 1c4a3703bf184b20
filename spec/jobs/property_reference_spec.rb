# frozen_string_literal: true

require 'fileutils'
require_relative 'support/property_reference'

RSpec.describe 'The property reference' do
  references = Dir.children(File.join(RELEASE_DIR, 'jobs')).sort.map { |job| PropertyReference.new(job) }
  pages, without_properties = references.partition(&:properties?)

  pages.each do |page|
    it "has an up-to-date #{page.path}" do
      file = File.join(RELEASE_DIR, page.path)
      if ENV['UPDATE_GOLDEN']
        FileUtils.mkdir_p(File.dirname(file))
        File.write(file, page.markdown)
      end
      expect(File.exist?(file) && File.read(file, encoding: 'UTF-8') == page.markdown)
        .to be(true), "#{page.path} is stale. Run: UPDATE_GOLDEN=1 rspec spec/jobs/property_reference_spec.rb"
    end
  end

  it 'has no page for a job that does not exist or has no properties' do
    expect(Dir.glob("#{PropertyReference::DIRECTORY}/*.md", base: RELEASE_DIR)).to match_array(pages.map(&:path))
  end

  it 'lists every job in properties.md' do
    index = File.read(File.join(RELEASE_DIR, "#{PropertyReference::DIRECTORY}.md"), encoding: 'UTF-8')
    expect(index.scan(/^\| \[([\w-]+)\]/).flatten).to match_array(pages.map(&:job))
    expect(index.scan(/^\| `([\w-]+)` \|/).flatten).to match_array(without_properties.map(&:job))
  end
end
