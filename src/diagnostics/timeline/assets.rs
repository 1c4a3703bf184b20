//! CSS and JavaScript embedded in the HTML timeline.

/// Stylesheet of the HTML timeline, for screen and print.
pub(super) const STYLE: &str = r#":root { --ink: #1d2733; --soft: #5b6775; --line: #dfe4ea; --red: #b3261e; }
* { box-sizing: border-box; }
body { margin: 0 auto; max-width: 1220px; padding: 28px 30px 60px; color: var(--ink); background: #fff;
  font: 14px/1.5 system-ui, "Segoe UI", "Helvetica Neue", "DejaVu Sans", Arial, sans-serif; }
h1 { margin: 0; font-size: 24px; line-height: 1.25; }
h2 { margin: 30px 0 10px; font-size: 16px; }
.window, .small { color: var(--soft); }
.window { margin: 4px 0 0; }
.small { font-size: 12px; }
section.summary { margin-top: 22px; padding: 2px 20px 6px; border: 1px solid var(--line); border-left: 5px solid var(--soft); border-radius: 4px; }
section.summary.outage { border-left-color: var(--red); }
section.summary h2 { margin: 12px 0 4px; font-size: 20px; line-height: 1.3; }
section.summary h3 { margin: 14px 0 2px; font-size: 15px; }
section.summary dl { display: grid; grid-template-columns: max-content 1fr; gap: 1px 16px; margin: 0; }
section.summary dt { color: var(--soft); }
section.summary dd { margin: 0; overflow-wrap: anywhere; }
section.diagnosis { margin-top: 22px; padding: 2px 20px 14px; border: 1px solid var(--line); border-left: 5px solid var(--ink); border-radius: 4px; }
section.diagnosis h2 { margin: 12px 0 4px; font-size: 18px; }
section.diagnosis p { margin: 4px 0; max-width: 110ch; overflow-wrap: anywhere; }
.members { margin-top: 8px; border-collapse: collapse; }
.members th, .members td { padding: 2px 16px 2px 0; text-align: left; vertical-align: top; overflow-wrap: anywhere; }
.members th, .members td:nth-child(2) { white-space: nowrap; }
.notes ul { margin: 0; padding-left: 20px; overflow-wrap: anywhere; }
.patterns { position: absolute; width: 0; height: 0; }
.chart.narrow { display: none; }
.chart { overflow-x: auto; border: 1px solid var(--line); border-radius: 4px; padding: 12px 10px 6px; }
.chart > svg { display: block; width: 100%; height: auto; }
svg text { font-size: 11px; fill: var(--ink); }
svg .name { font-size: 13px; font-weight: 600; }
svg .time, svg .date { font-size: 10.5px; fill: var(--soft); font-variant-numeric: tabular-nums; }
svg .date { font-weight: 600; }
svg .tick { stroke: #eceff3; fill: none; }
svg .lane { stroke: var(--line); fill: none; }
.band rect { stroke: #fff; stroke-width: 1; }
.band.primary rect { fill: #9bd8bd; stroke: #2b8a63; }
.band.nonprimary rect { fill: url(#hatch); stroke: #b86e00; }
.band.starting rect { fill: #dbe9f6; stroke: #6f9cc4; }
.band.recovering rect { fill: url(#dots); stroke: #6f9cc4; }
.band.down rect { fill: #d5d9df; stroke: #8d97a3; }
.band.refused rect { fill: var(--red); stroke: var(--red); }
.band.refused text { fill: #fff; font-weight: 600; }
.band.unknown rect { fill: #fff; stroke: #7d8794; stroke-dasharray: 2 2; }
.band.unknown text { fill: var(--soft); font-style: italic; }
.band.nonprimary text { font-weight: 600; paint-order: stroke; stroke: #fbe3b0; stroke-width: 4px; }
.gap rect { fill: #fff; }
.gap path { stroke: #9aa4b0; stroke-dasharray: 3 3; fill: none; }
.gap text { font-size: 10px; fill: var(--soft); text-anchor: middle; }
.marker path, .marker circle { fill: var(--soft); stroke: none; }
.marker.start path { fill: #1f6fb2; }
.marker.stop path { fill: #55606d; }
.marker.crash path { fill: none; stroke: var(--red); stroke-width: 2.6; }
.marker.transfer path { fill: #7a4fb5; }
.marker.decision path { fill: #0f766e; }
.marker.diagnosis circle { fill: #fff; stroke: var(--ink); stroke-width: 2; }
.marker.problem path { fill: #d97706; }
.marker.view circle { fill: #2b8a63; }
.marker.no-quorum circle { fill: #b86e00; }
a.marker { cursor: pointer; }
a.marker:hover path, a.marker:hover circle, a.marker:focus path { stroke: var(--ink); stroke-width: 2; }
.key { width: 14px; height: 14px; vertical-align: -2px; }
.key.band { width: 22px; height: 12px; vertical-align: -1px; }
.legend { margin: 8px 2px 0; font-size: 12px; color: var(--soft); line-height: 1.9; }
.legend span { display: inline-block; margin-right: 16px; white-space: nowrap; }
.legend svg { margin-right: 5px; }
.events { width: 100%; border-collapse: collapse; }
.events th { text-align: left; font-size: 12px; color: var(--soft); padding: 4px 12px 4px 0; }
.events .day th { padding-top: 14px; color: var(--ink); font-size: 13px; }
.events td { padding: 3px 12px 3px 0; border-top: 1px solid var(--line); vertical-align: top; overflow-wrap: anywhere; }
.clock { width: 78px; font-variant-numeric: tabular-nums; color: var(--soft); }
td.lane { width: 130px; white-space: nowrap; font-weight: 600; }
.events td:nth-child(3) { width: 26px; }
.events tr.crash td:last-child, .events tr.crash summary { color: var(--red); font-weight: 600; }
.events tr.problem td:last-child { color: #8a4b00; }
#all:not(:checked) ~ .events tr.detail:not(:target) { display: none; }
.events tr:target td { background: #fff6db; }
summary { cursor: pointer; list-style-position: outside; margin-left: 14px; }
details pre { margin: 4px 0 8px 14px; padding: 8px 12px; background: #f5f7f9; border-radius: 4px; color: var(--ink); font-weight: 400;
  font: 12px/1.5 ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace; white-space: pre-wrap; overflow-wrap: anywhere; }
details pre i { color: var(--soft); font-style: normal; }
@media screen and (max-width: 760px) {
  body { padding: 16px 12px 40px; }
  h1 { font-size: 20px; }
  section.summary, section.diagnosis { padding-left: 12px; padding-right: 10px; }
  section.summary h2 { font-size: 17px; }
  section.summary dl { column-gap: 10px; }
  .chart.wide, .legend .wide, .events thead { display: none; }
  .chart.narrow { display: block; max-width: 520px; padding: 8px 4px 4px; }
  .members tr, .events tr { display: flex; flex-wrap: wrap; }
  .members td:last-child, .events td:last-child { flex-basis: 100%; }
  .events tr { border-top: 1px solid var(--line); padding: 4px 0; }
  .events td, .events td.lane { width: auto; padding: 0 10px 0 0; border: 0; }
  details pre { margin-left: 0; }
}
@media print {
  @page { size: A4 landscape; margin: 12mm; }
  body { max-width: none; padding: 0; font-size: 10pt; }
  * { print-color-adjust: exact; -webkit-print-color-adjust: exact; }
  .chart { overflow: visible; break-inside: avoid; }
  .events tr, section.diagnosis, .legend { break-inside: avoid; }
  thead { display: table-header-group; }
  summary { list-style: none; margin-left: 0; }
  details pre { font-size: 7.5pt; }
}
"#;

/// Optional script that expands the linked event row, and all rows for printing. The page works without it.
pub(super) const SCRIPT: &str = r#"// Optional: markers link to their rows and rows can be expanded without this script.
(function () {
  function open(hash) {
    var row = hash && document.getElementById(hash.slice(1));
    var more = row && row.querySelector('details');
    if (more) { more.open = true; row.scrollIntoView({ block: 'center' }); }
  }
  addEventListener('hashchange', function () { open(location.hash); });
  open(location.hash);
  var opened = [];
  addEventListener('beforeprint', function () {
    opened = Array.prototype.filter.call(document.querySelectorAll('details'), function (d) { return !d.open; });
    opened.forEach(function (d) { d.open = true; });
  });
  addEventListener('afterprint', function () { opened.forEach(function (d) { d.open = false; }); });
})();
"#;
