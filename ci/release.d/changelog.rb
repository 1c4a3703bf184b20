# frozen_string_literal: true

module Release
  # CHANGELOG.md, which has an "Unreleased" section followed by one section for each final release.
  class Changelog
    FILE = 'CHANGELOG.md'

    def initialize(root) = @text = File.read(File.join(root, FILE), encoding: 'UTF-8')

    def unreleased = @text[/^## Unreleased\n(.*?)(?=^## |\z)/m, 1].to_s.strip
    def empty? = unreleased.lines.grep_v(/\A(#|\s*\z)/).empty?
    def versions = @text.scan(/^## (\d+\.\d+\.\d+)/).flatten

    def with_release(version)
      @text.sub(/^## Unreleased\n/, "## Unreleased\n\n## #{version} - #{Time.now.utc.strftime('%F')}\n")
    end
  end
end
