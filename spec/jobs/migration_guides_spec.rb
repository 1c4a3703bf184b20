# frozen_string_literal: true

require 'yaml'

RSpec.describe 'The property maps of the migration guides' do
  %w[pxc-release cf-mysql-release].each do |release|
    it "map the properties of #{release} to properties that exist" do
      page = File.read(File.join(RELEASE_DIR, 'src/guide/how-to/migrate', "from-#{release}.md"), encoding: 'UTF-8')
      sections = page.scan(/^### Job `(.+?)`$(.*?)(?=^### )/m)
      expect(sections.map(&:first)).to include('mariadb', 'galera-agent', 'proxy')
      sections.each do |job, text|
        declared = YAML.load_file(File.join(RELEASE_DIR, 'jobs', job, 'spec'))['properties'].keys
        mapped = text.scan(/^\|[^|]*\|([^|]*)\|/).join.scan(/`(.+?)`/).flatten
        expect(mapped).not_to be_empty
        expect(mapped.reject { |name| declared.any? { |property| "#{property}.".start_with?("#{name}.") } }).to eq([])
      end
    end
  end
end
