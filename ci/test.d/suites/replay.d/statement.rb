# frozen_string_literal: true

module Replay
  # The text of one SQL statement, and what kind of statement it is.
  class Statement
    READ = /\A\W*(select|with|show|desc|describe|values|checksum)\b/i
    DML = /\A\W*(insert|replace|update|delete|load|call|do|savepoint|release|rollback|commit)\b/i
    SETTING = /\A\W*(set(?!\s+(statement|password|default\s+role)\b)|use)\b/i
    SEQUENCE_FUNCTION = /nextval|setval|next\s+value/i
    # Statements that show plans, timings or the state of one process, that would disturb the replay's own limits, or
    # that a cluster always refuses.
    UNPLAYABLE = Regexp.union(
      /\A\W*(explain|analyze\s+(format|select|insert|update|delete)|desc(ribe)?\s+(select|extended)|help|xa)\b/i,
      /\bfor\s+(explain|analyze)\b|\bkill\b|is_used_lock|(data|index)\s+directory/i,
      /\A(commit|rollback)\b.*(?<!no )release/i,
      /\A\W*set\s+(password|global|@@global)\b|max_statement_time|\bdebug_(dbug|sync)\b|performance_schema|\bmtr\./i,
      /\bshow\s+(full\s+)?processlist/i,
      /\A\W*show\s+(\S+\s+)?(status|engine|bin|master|slave|explain|analyze|profile|open)/i
    )
    # Results that describe the server or its statistics, and so differ between any two servers.
    DESCRIBES_SERVER = /@@|information_schema|\A\W*show\s+(\w+\s+)?(variables|index|keys|plugins)|\A\W*checksum/i
    OTHER_ENGINE = /['"`]?\b(myisam|aria|maria|memory|heap|csv)\b['"`]?/i

    attr_reader :text

    def initialize(text) = @text = text.b

    def playable? = !text.empty? && !text.match?(UNPLAYABLE)
    def describes_server? = text.match?(DESCRIBES_SERVER)
    def setting? = text.match?(SETTING)
    def database_options? = text.match?(/\b(alter|replace)\s+(database|schema)\s.*\b(char|collat)/im)
    def declaration? = text.match?(/\A\W*(prepare|create\s+(or\s+replace\s+)?temporary)\s/i)

    # Whether the statement can be part of a longer transaction. All others commit implicitly.
    def transactional? = text.match?(READ) || text.match?(DML) || setting?

    def changes_only_rows?
      text.match?(/\A\W*(insert|replace|update|delete|begin\z|commit|rollback|select)\b/i) && !text.include?('mysql.')
    end

    # `functions` are the names of the stored functions, each of which may write.
    def read_only?(functions)
      is_query = text.match?(READ) || (setting? && !text.match?(/autocommit/i))
      is_query && !text.match?(SEQUENCE_FUNCTION) && functions.none? { |name| text.downcase.include?(name.downcase) }
    end

    # Returns the statement as an application that follows the guide would send it: with InnoDB, without a cache for
    # sequences, and with files from the client. It no longer sleeps. `suite` is the directory of the tests.
    def adapt(suite)
      adapted = text.gsub(/\bsleep\s*\([\d. ]+\)/i, 'SLEEP(0)').gsub(/(get_lock\s*\([^,()]+,)\s*\d+/i, '\1 0')
        .gsub(/\bconnection_id\s*\(\)/i, '1')
      adapted = adapted.sub(%r{\A(load\s+(?:data|xml)\s+)(?:local\s+)?infile\s*(['"])(\S*?(?=/std_data))?}i) do
        command, quote, directory = Regexp.last_match.captures
        "#{command}LOCAL INFILE #{quote}#{suite if directory}"
      end
      unless adapted.match?(/\Acreate\s+(or\s+replace\s+)?temporary\b|tmp_storage_engine/i)
        adapted = adapted.gsub(/(engine\s*=?\s*)#{OTHER_ENGINE}/i, '\1InnoDB')
      end
      if adapted.match?(/\A(create\s+(or\s+replace\s+)?(temporary\s+)?|alter\s+)sequence\b/i)
        adapted = "#{adapted.gsub(/\b(no)?cache\b(\s*=?\s*\d+)?|engine\s*=?\s*\w+/i, '')} NOCACHE"
      end
      Statement.new(adapted)
    end
  end
end
