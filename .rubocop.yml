# Layout and likely bugs. Other questions of style are left to the review.
AllCops:
  TargetRubyVersion: 3.1
  DisabledByDefault: true
  NewCops: disable
  SuggestExtensions: false
  Exclude: [target/**/*, vendor/**/*, src/**/*]

Layout: {Enabled: true}
Lint: {Enabled: true}
Layout/FirstArrayElementIndentation: {EnforcedStyle: consistent}
Layout/FirstHashElementIndentation: {EnforcedStyle: consistent}
Layout/HashAlignment: {EnforcedLastArgumentHashStyle: always_ignore}
Layout/LineLength: {Max: 120, AllowHeredoc: false, AllowURI: false, AutoCorrect: false}
Layout/MultilineMethodCallIndentation: {EnforcedStyle: indented}
Lint/NonLocalExitFromIterator: {Enabled: false}
Lint/StructNewOverride: {Enabled: false}
Style/FrozenStringLiteralComment: {Enabled: true}
Style/NestedTernaryOperator: {Enabled: true}
Style/Semicolon: {Enabled: true}
Style/StringLiterals: {Enabled: true}
