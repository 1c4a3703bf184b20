# frozen_string_literal: true

require_relative 'support/rendering'

# Builds a timeline from the error log of one recorded outage, and checks the HTML page in a real browser.
RSpec.describe 'galera-ctl timeline', type: :rendering do
  fixture = File.join(RELEASE_DIR, 'src/diagnostics/diagnosis/fixtures/seed_000_error_log.txt')

  before(:context) do
    @dir = Dir.mktmpdir
    FileUtils.mkdir_p("#{@dir}/logs")
    FileUtils.cp(fixture, "#{@dir}/logs/mysql-1.err.log")
    @out, @err, @status = Open3.capture3({}, Rendering.program('galera-ctl'), 'timeline', "#{@dir}/logs", '--all', '--html', "#{@dir}/page.html", unsetenv_others: true)
  end

  after(:context) { FileUtils.rm_rf(@dir) }

  def browser(*options, url: "file://#{@dir}/page.html")
    command = ['chromium-headless-shell', '--no-sandbox', '--disable-gpu', "--user-data-dir=#{@dir}/profile", '--virtual-time-budget=3000', *options, url]
    out, err, status = Open3.capture3('timeout', '60', *command)
    raise "the browser exited with #{status.exitstatus}: #{err}" unless status.success?
    out
  end

  # Covers: K1, K8, K13
  it 'needs only a directory of logs, and reports what the log of one member shows' do
    expect([@status.exitstatus, @err]).to eq([0, ''])
    expect(@out).to include('NoPrimaryReachable', 'mysql-1: StuckAtStartup', '21:57:32  mysql-1  > mariadbd started as process 1890')
    expect(@out.lines.grep(/no quorum possible/).size).to be >= 1
  end

  it 'prints a short summary by default, and everything as JSON' do
    out, = Open3.capture2(Rendering.program('galera-ctl'), 'timeline', fixture)
    expect(out).to start_with('Clients could not write').and include('--all lists all')
    expect(out.lines.size).to be < 45
    json = JSON.parse(Open3.capture2(Rendering.program('galera-ctl'), 'timeline', fixture, '--json').first)
    expect(json.dig('summary', 'outages')).to match([a_hash_including('confirmed' => true, 'end' => nil)])
    expect(json.dig('members', 0, 'states').last).to include('state' => 'non_primary', 'component_size' => 3)
  end

  it 'fits the width of a phone, and hides minor events until asked', :extended do
    probe = <<~HTML
      <script>
        const shown = selector => [...document.querySelectorAll(selector)].filter(e => e.getClientRects().length > 0);
        const rows = shown('tr[id]').length;
        document.getElementById('all').click();
        const textWidth = Math.min(...shown('tr[id] td:last-child').map(e => e.offsetWidth));
        document.title = JSON.stringify([innerWidth, document.documentElement.scrollWidth, textWidth, rows, shown('tr[id]').length]);
      </script>
    HTML
    File.write("#{@dir}/phone.html", File.read("#{@dir}/page.html") + probe)
    dom = browser('--dump-dom', '--window-size=375,800', '--hide-scrollbars', url: "file://#{@dir}/phone.html")
    window_width, page_width, text_width, key_rows, all_rows = JSON.parse(dom[%r{<title>(.*?)</title>}, 1])
    expect([window_width, page_width]).to eq([375, 375])
    expect(text_width).to be > 300
    expect(key_rows).to be_between(1, all_rows - 1)
  end

  it 'renders in a browser with a lane, state bands, markers and a row per event', :extended do
    dom = browser('--dump-dom')
    expect(dom).to include('<title>Timeline</title>', 'class="band nonprimary"', '<h2>Final state: NoPrimaryReachable</h2>')
    markers = dom.scan(/<a href="#e(\d+)" class="marker/).flatten
    expect(markers).not_to be_empty
    expect(markers - dom.scan(/<tr id="e(\d+)"/).flatten).to eq([])
    expect(dom).not_to match(/<details open/)
  end

  it 'expands the evidence of the selected marker, and is complete without JavaScript', :extended do
    target = browser('--dump-dom')[/<a href="#(e\d+)" class="marker problem"/, 1]
    opened = browser('--dump-dom', url: "file://#{@dir}/page.html##{target}")
    expect(opened).to match(%r{<tr id="#{target}".*?<details open="">.*?<pre><i>mysql-1\.err\.log:\d+</i> 2017-10-21 21:57:36}m)
    expect(opened.scan('<details open').size).to eq(1)
    File.write("#{@dir}/plain.html", File.read("#{@dir}/page.html").sub(%r{<script>.*</script>}m, ''))
    plain = browser('--dump-dom', url: "file://#{@dir}/plain.html")
    expect(plain.scan('<details').size).to eq(opened.scan('<details').size)
    expect(plain).to include('no nodes coming from prim view, prim not possible')
  end

  it 'renders as a screenshot and as a PDF', :extended do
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

  it 'escapes scripts in log lines', :extended do
    Dir.mktmpdir do |dir|
      injection = %q(<script>document.title='owned'</script><img src=x onerror="document.title='owned'">)
      File.write("#{dir}/x.log", "2026-11-21 10:00:00 0 [ERROR] #{injection}\n2026-11-21 10:00:01 0 [Note] Starting MariaDB 1 as process 7\n")
      _, err, status = Open3.capture3(Rendering.program('galera-ctl'), 'timeline', dir, '--html', "#{dir}/page.html")
      expect([status.exitstatus, err]).to eq([0, ''])
      expect(browser('--dump-dom', url: "file://#{dir}/page.html")).to include('<title>Timeline</title>').and include('&lt;script&gt;')
    end
  end

  it 'fails with a clear error for an empty or missing directory or an invalid time' do
    Dir.mktmpdir do |dir|
      _, err, status = Open3.capture3(Rendering.program('galera-ctl'), 'timeline', dir)
      expect([status.exitstatus, err]).to match([1, a_string_including('no error log or journal')])
      _, err, status = Open3.capture3(Rendering.program('galera-ctl'), 'timeline', "#{dir}/none")
      expect([status.exitstatus, err]).to match([1, a_string_including('none')])
      _, _, status = Open3.capture3(Rendering.program('galera-ctl'), 'timeline', dir, '--from', 'yesterday')
      expect(status.exitstatus).to eq(2)
    end
  end
end
