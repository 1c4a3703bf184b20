# frozen_string_literal: true

require_relative 'support/rendering'

# Opens the golden copy of an incident report's timeline.html in a real browser.
RSpec.describe 'The timeline of an incident report', :extended, type: :rendering do
  page = File.join(RELEASE_DIR, 'spec/golden/timeline/three-outages.html')

  around do |example|
    Dir.mktmpdir do |dir|
      @dir = dir
      FileUtils.cp(page, "#{dir}/page.html")
      example.run
    end
  end

  def browser(*options)
    command = ['chromium-headless-shell', '--no-sandbox', '--disable-gpu', "--user-data-dir=#{@dir}/profile",
               '--virtual-time-budget=3000', *options, "file://#{@dir}/page.html"]
    out, err, status = Open3.capture3('timeout', '60', *command)
    raise "the browser exited with #{status.exitstatus}: #{err}" unless status.success?

    out
  end

  it 'fits the width of a phone' do
    probe = <<~HTML
      <script>
        const textWidth = Math.min(...[...document.querySelectorAll('tr[id] td:last-child')].map(e => e.offsetWidth));
        document.title = JSON.stringify([innerWidth, document.documentElement.scrollWidth, textWidth]);
      </script>
    HTML
    # The page's policy would block the probe.
    File.write("#{@dir}/page.html", File.read(page).sub(/<meta http-equiv.*?>/, '') + probe)
    dom = browser('--dump-dom', '--window-size=375,800', '--hide-scrollbars')
    expect(JSON.parse(dom[%r{<title>(.*?)</title>}, 1])).to match([375, 375, be > 300])
  end

  it 'has a lane per member, state bands, and a row for each marker' do
    dom = browser('--dump-dom')
    expect(dom)
      .to include('<title>Timeline of cluster galera</title>', 'class="band nonprimary"', '</b> Healthy: all 3 members')
    expect(dom.scan('<text class="name"').size).to eq(3)
    markers = dom.scan(/<a href="#e(\d+)" class="marker/).flatten
    expect(markers).not_to be_empty
    expect(markers - dom.scan(/<tr id="e(\d+)"/).flatten).to eq([])
  end

  it 'renders as a screenshot and as a PDF' do
    browser("--screenshot=#{@dir}/page.png", '--window-size=1280,1400', '--hide-scrollbars')
    png = File.binread("#{@dir}/page.png")
    expect(png[16, 8].unpack('N2')).to eq([1280, 1400])
    # A blank page compresses to a few kilobytes.
    expect(png.bytesize).to be > 40_000
    browser("--print-to-pdf=#{@dir}/page.pdf", '--no-pdf-header-footer')
    pdf = File.binread("#{@dir}/page.pdf")
    expect(pdf[0, 5]).to eq('%PDF-')
    expect(pdf).to match(%r{/MediaBox \[0 0 84\d(\.\d+)? 59\d(\.\d+)?\]})
  end
end
