# frozen_string_literal: true

# A Markdown page of the user guide, and its fenced code blocks.
class GuidePage
  # `intro` is the prose between the previous block and this one. `index` is the block's position on the page.
  Block = Struct.new(:language, :code, :heading, :intro, :index)
  FENCE = /^(?<indent> *)```(?<language>\w+)\n(?<code>.*?)^ *```$/m

  def initialize(path) = @file = File.join(RELEASE_DIR, 'src/guide', path)

  # Returns the blocks of the whole page, or of the section with this second-level heading.
  def blocks(heading = nil)
    all = text.to_enum(:scan, FENCE).map { Regexp.last_match }.each_with_index.map do |match, index|
      code = match[:code].gsub(/^#{match[:indent]}/, '')
      last_heading = match.pre_match.scan(/^## (.*)/).flatten.last
      Block.new(match[:language], code, last_heading, match.pre_match.split('```').last, index)
    end
    heading ? all.select { |block| block.heading == heading } : all
  end

  # Replaces the content of a block.
  def rewrite(block, code)
    index = -1
    File.write(@file, text.gsub(FENCE) do |original|
      next original unless (index += 1) == block.index

      indent = original[/\A */]
      ["```#{block.language}", *code.lines, '```'].map { |line| "#{indent}#{line}".rstrip }.join("\n")
    end)
  end

  private

  def text = File.read(@file, encoding: 'UTF-8')
end
