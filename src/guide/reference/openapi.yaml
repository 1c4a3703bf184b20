openapi: 3.0.3
info:
  title: galera-agent
  version: "1"
  description: >
    Status, health checks and control of one member of a MariaDB Galera cluster. The agent forwards commands to the
    member's supervisor (galera-start). Every request has a timeout, so the agent answers even if mariadbd hangs.
    Every route that needs credentials returns 403 if the request has an Origin header.
    If the agent requires client certificates, every route except /page, /workload, /guide and /metrics returns 403 to a client without one.
  license: {name: Apache-2.0}
security:
- basic: []
paths:
  /:
    get: &health
      summary: Check whether this member can take clients
      description: >
        The body is a health code. If the request has valid credentials and there is more detail, the body is
        `code: message`. The header X-Galera-Instance-Id holds the member's BOSH instance ID.
      security: []
      parameters:
      - name: current
        in: query
        required: false
        allowEmptyValue: true
        schema: {type: string}
        description: For read traffic. Returns 503 `behind` if the member is not Synced and has write sets to apply
      - name: applied
        in: query
        required: false
        allowEmptyValue: true
        schema: {type: string}
        description: For choosing a writer. Returns 503 `behind` unless the member applies all earlier commits within 2 s
      responses:
        "200":
          description: >
            The member can take clients. The code is normally `synced`. A member with the code `out-of-rotation`,
            `writes-stalled`, `disk-fault` or `misconfigured` passes only as a last resort, if no unimpaired member is serving.
          content: {text/plain: {schema: {type: string, pattern: "^(synced|out-of-rotation|writes-stalled|disk-fault|misconfigured)(: .+)?$"}}}
        "503":
          description: The member cannot take clients. The health code gives the reason
          content: {text/plain: {schema: {type: string, pattern: "^[a-z -]+(: .+)?$"}}}
  /galera_status:
    get: *health
  /api/v1/status:
    get:
      summary: Get the member's health in the format that Cloud Foundry's proxy expects
      security: []
      responses:
        "200":
          description: The member's wsrep state and health check result
          content:
            application/json:
              schema:
                type: object
                required: [wsrep_local_state, wsrep_local_state_comment, wsrep_local_index, healthy, maintenance]
                properties:
                  wsrep_local_state: {type: integer}
                  wsrep_local_state_comment: {type: string}
                  wsrep_local_index: {type: integer}
                  healthy: {type: boolean, description: Whether the member can take clients}
                  maintenance: {type: boolean, description: Whether the member is in maintenance mode}
        "500": {description: The wsrep status is unavailable. The body is the health code, content: {text/plain: {schema: {type: string}}}}
  /v1/observation:
    get:
      summary: Get everything that the agent can observe about its member
      description: By default the agent takes a fresh observation. Use at most one of the query parameters.
      parameters:
      - name: latest
        in: query
        required: false
        allowEmptyValue: true
        schema: {type: string}
        description: Return the most recent observation instead of waiting for a fresh one
      - name: applied
        in: query
        required: false
        allowEmptyValue: true
        schema: {type: string}
        description: First wait briefly until the member has applied all write sets delivered so far
      responses:
        "200":
          description: Raw facts about the member, without a diagnosis
          content:
            application/json:
              schema:
                type: object
                description: Internal. `Observation` in src/protocol/types/observation describes the fields, such as the lock waits in `monitoring.workload` and the changed variables in `monitoring.settings`.
                required: [member, supervisor, process, sql, wsrep, disk, member_state, position_status, monitoring]
        "401": &unauthorized {description: The credentials are missing or wrong, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "503": &unavailable {description: The agent cannot serve the request now. The body gives the reason, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/relay:
    get:
      summary: Get another member's latest observation through this agent
      description: For clients that cannot reach that member directly. Requests are relayed for one hop only.
      parameters:
      - {name: member, in: query, required: true, schema: {type: string}, description: The other member's BOSH instance ID}
      responses:
        "200": {description: "The other member's response to GET /v1/observation?latest", content: {application/json: {schema: {type: object}}}}
        "400": {description: No other member has that instance ID, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "401": *unauthorized
        "503": *unavailable
  /v1/fence:
    post:
      summary: Fence the member, so that only this operation can start mariadbd
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operation_id, owner, is_coordinator, reason, lease_secs, is_renewal]
              properties:
                operation_id: &operation_id {type: string, format: uuid, description: The operation that holds the fence}
                owner: {type: string, description: "The program or person that holds the fence, for status output"}
                is_coordinator: {type: boolean, default: false, description: Whether the owner coordinates a cluster recovery. Other coordinators wait for its result}
                reason: {type: string, description: "The reason for the fence, for status output"}
                lease_secs: {type: integer, minimum: 1, maximum: 3600, description: Seconds until the fence expires unless it is renewed}
                is_renewal: {type: boolean, default: false, description: Only extend this operation's existing fence. Refused if the fence has expired or was released}
      responses: &command_responses
        "200": {description: The command was carried out, content: {application/json: {schema: {$ref: "#/components/schemas/AcceptedResponse"}}}}
        "202": {description: The command was accepted and is in progress, content: {application/json: {schema: {$ref: "#/components/schemas/AcceptedResponse"}}}}
        "400": &invalid {description: The request is invalid. Nothing was changed, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "401": *unauthorized
        "409": {description: The command was refused. The body gives the reason, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "503": *unavailable
  /v1/unfence:
    post:
      summary: Release this operation's fence
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operation_id, outcome]
              properties:
                operation_id: *operation_id
                outcome:
                  type: object
                  nullable: true
                  description: The operation's result, stored for other coordinators that are waiting for it
                  additionalProperties: false
                  required: [exit_code, message]
                  properties:
                    exit_code: {type: integer}
                    message: {type: string}
      responses: *command_responses
  /v1/start:
    post:
      summary: Start mariadbd on a fenced member
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operation_id, mode, bootstrap]
              properties:
                operation_id: *operation_id
                mode:
                  type: string
                  enum: [join, bootstrap]
                  description: "`join` the primary component, or `bootstrap` a new one"
                bootstrap:
                  type: object
                  nullable: true
                  description: "For `bootstrap`: the new epoch and the proof that allows it"
                  additionalProperties: false
                  required: [epoch_id, proof, forced, excluded, epochs]
                  properties:
                    epoch_id: {type: string, format: uuid, description: Unique ID of the new epoch}
                    expected_position: {type: string, nullable: true, description: "The position (uuid:seqno) that the member must have. Null if the bootstrap creates a new state UUID"}
                    proof: {type: string, description: Human-readable description of the proof}
                    forced: {type: boolean, description: Whether an operator forced the bootstrap by naming the member}
                    failed_ddl_seqno: {type: integer, nullable: true, description: "The seqno of the DDL statement that has removed every member, if one has"}
                    excluded: {type: array, items: {type: string}, description: "The members that the operator excluded, each with the possible data loss"}
                    epochs: {type: array, items: {type: object}, description: "The epoch history that the new epoch continues, as reported by the reachable members"}
      responses: *command_responses
  /v1/bootstrap-intent:
    post:
      summary: Record that this operation is about to bootstrap another member
      description: The record lets this member account for the new epoch if the bootstrapped member is lost before anyone joins it.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operation_id, intent]
              properties:
                operation_id: *operation_id
                intent:
                  type: object
                  required: [epoch_id, bootstrap_member]
                  properties:
                    epoch_id: {type: string, format: uuid, description: ID of the new epoch}
                    bootstrap_member:
                      type: object
                      description: The member that will be bootstrapped
                      required: [name, instance_id]
                      properties:
                        name: {type: string}
                        instance_id: {type: string, description: BOSH instance ID}
      responses: *command_responses
  /v1/stop:
    post:
      summary: Stop mariadbd on a fenced member. The member stays fenced
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operation_id]
              properties:
                operation_id: *operation_id
      responses: *command_responses
  /v1/maintenance:
    get:
      summary: Get this member's maintenance records
      responses:
        "200":
          description: The newest record for each scope
          content:
            application/json:
              schema:
                type: object
                required: [records, read_error, read_at_unix_secs]
                properties:
                  records: &records
                    type: array
                    items:
                      type: object
                      required: [scope, revision, type]
                      properties:
                        scope: {type: string, description: "`cluster`, or the name of a member"}
                        revision: {type: integer, minimum: 1, description: "Of two records for the same scope, the higher revision wins"}
                        type: {type: string, enum: ["on", "off"]}
                        owner: {type: string, description: "For `on`: the person responsible for the maintenance"}
                        reason: {type: string, description: "For `on`: the reason for the maintenance"}
                        since: {type: integer, description: "For `on`: the start time, in Unix seconds"}
                        until: {type: integer, description: "For `on`: the expected end time, in Unix seconds"}
                        ended_by: {type: string, description: "For `off`: who ended the maintenance"}
                        ended_at: {type: integer, description: "For `off`: the end time, in Unix seconds"}
                        unfinished:
                          type: array
                          description: Operations that turning maintenance mode on interrupted
                          items: {type: object, required: [member, description]}
                  read_error: {type: string, nullable: true, description: Set if the records are unreadable. The member then uses its peers' copies}
                  read_at_unix_secs: {type: integer, description: The member's clock when it read the records}
        "401": *unauthorized
        "503": *unavailable
    post:
      summary: Store maintenance records, either all or none
      description: Refused if the member already has a newer record for one of the scopes.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [records, replace_unreadable]
              properties:
                records: *records
                replace_unreadable: {type: boolean, default: false, description: "If the stored records are unreadable, quarantine their file instead of refusing"}
      responses: *command_responses
  /v1/maintenance/override:
    post:
      summary: Allow the member to start once, automatically or by command, while maintenance mode is on
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [owner, reason, lease_secs]
              properties:
                owner: {type: string, description: The person or program that grants the override}
                reason: {type: string}
                lease_secs: {type: integer, minimum: 1, maximum: 3600, description: Seconds until an unused override expires}
      responses: *command_responses
  /v1/departed:
    post:
      summary: Record that another member has left gracefully, so that it is not treated as lost
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [member, deleted]
              properties:
                member: {type: string, description: Name of the member that left}
                deleted: {type: boolean, default: false, description: Whether BOSH is deleting its instance}
      responses: *command_responses
  /v1/check-data-errand:
    get:
      summary: Tell whether the check-data errand has just started on this member
      responses:
        "200":
          description: True during the first 5 s of the errand
          content:
            application/json:
              schema: {type: boolean}
  /v1/prepare-eviction:
    post:
      summary: Report that a peer's server has crashed
      description: Sent only by the crashed server's supervisor.
      requestBody: &eviction
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [view]
              properties:
                view: {type: object, required: [my_uuid, seq, representative, members], description: The crashed server's gvwstate.dat}
      responses:
        "200": {description: This member's wsrep status and view, content: {application/json: {schema: {type: object, required: [wsrep, view]}}}}
        "400": *invalid
        "401": *unauthorized
        "409": &not-evicted {description: This member cannot take part in the eviction, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/evict:
    post:
      summary: Evict a peer's crashed server
      description: Sent only by the crashed server's supervisor, after all other members have confirmed the view.
      requestBody: *eviction
      responses:
        "200": {description: The server was evicted, content: {application/json: {schema: {$ref: "#/components/schemas/AcceptedResponse"}}}}
        "400": *invalid
        "401": *unauthorized
        "409": *not-evicted
  /v1/writer:
    get:
      summary: Return what this member knows about the writer role
      parameters:
        - {name: revision, in: query, schema: {type: integer}, description: Wait for up to 2 s until the status has another revision}
        - {name: reaches_sql, in: query, schema: {type: boolean}, description: Whether the calling proxy can connect to the member's SQL port}
        - {name: X-Galera-Proxy, in: header, schema: {type: string}, description: The name of a proxy that can report its clients}
      responses:
        "200":
          description: The member's status
          headers:
            X-Galera-Clients-Wanted: {schema: {type: string}, description: Asks that proxy to post to /v1/writer/clients}
          content:
            application/json:
              schema:
                type: object
                required: [revision, status]
                properties:
                  revision: {type: integer}
                  status:
                    type: object
                    required: [member, phase, term, holder, candidacy, proxy_contact, successor, awaited_rows, is_ending_sessions, read_only]
                    properties:
                      member: {type: string}
                      phase: {type: string, enum: [closed, opening, open, closing], description: The writer is the member that is open}
                      term: {type: integer, nullable: true, description: "Number of the last claim, or null outside the primary component"}
                      holder: {type: string, nullable: true, description: "The member that made that claim, unless its server has left"}
                      candidacy: {type: object, nullable: true, description: "How well the member suits the role, or null if it cannot take it"}
                      awaited_rows: {type: integer}
                      is_ending_sessions: {type: boolean}
                      read_only: {type: string, enum: ["off", requested, in_force], description: Only the writer reports in_force}
                      proxy_contact: {type: string, enum: [lasting, new, lost, lastingly_lost]}
                      successor: {type: string, nullable: true, description: The member to which this one is handing over}
        "401": *unauthorized
        "503": {description: The deployment elects no writer, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/writer/closing:
    post:
      summary: Announce that the writer is about to close
      responses:
        "200": &noted {description: The request was noted, content: {application/json: {schema: {$ref: "#/components/schemas/AcceptedResponse"}}}}
        "401": *unauthorized
  /v1/writer/confirmation:
    post:
      summary: Let this member claim the vacant writer role during the next 10 s, although its data differs
      responses:
        "200": *noted
        "401": *unauthorized
  /v1/writer/clients:
    post:
      summary: Report a proxy's clients, so that the workload shows their addresses
      security:
      - proxy_key: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [proxy, clients]
              properties:
                proxy: {type: string, description: The proxy's name}
                clients: {type: object, additionalProperties: {type: string}, description: "Each client's address and port, by the address and port that the member sees"}
      responses:
        "200": *noted
        "400": *invalid
        "401": *unauthorized
  /v1/writer/idle:
    get:
      summary: List the application sessions that are outside a transaction, so that a draining proxy can close them
      security:
      - proxy_key: []
      responses:
        "200": {description: The address and port of each, content: {application/json: {schema: {type: array, items: {type: string}}}}}
        "401": *unauthorized
        "409": {description: The server could not be asked, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "503": {description: The request timed out, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/drain-clients:
    post:
      summary: Start or stop draining this member's clients
      description: >
        A draining member hands over the writer role, and takes it only if no other member does. A drain request
        expires after 10 s unless it is repeated.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [draining, operation_id, successor, grace_ms]
              properties:
                draining: {type: boolean}
                operation_id: {type: string, format: uuid, description: Identifies the requester. An operation can cancel only its own drain request}
                successor: {type: string, nullable: true, description: The member that should become the writer}
                grace_ms: {type: integer, description: Time that open transactions get to finish}
      responses:
        "200": *noted
        "400": *invalid
        "401": *unauthorized
  /v1/definitions:
    post:
      summary: Return digests of this member's definitions, for comparison with other members
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              description: Exactly one of the properties
              properties:
                unless_total: {type: string, description: Return all objects of the last scan unless this is their total digest}
                reread: {type: array, items: {type: string}, description: Apply pending write sets and read these objects again}
      responses:
        "200": {description: The digests, content: {application/json: {schema: {type: object, required: [member, comparison_context, total, objects]}}}}
        "400": *invalid
        "401": *unauthorized
        "503": {description: The member is not Synced or a scan is still running, content: {application/json: {schema: {type: object, required: [error]}}}}
  /v1/write-check:
    post:
      summary: Write or look up a token, to verify that writes replicate to every member
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [token, write]
              properties:
                token: {type: string, format: uuid}
                write: {type: boolean, description: Whether to write the token before looking it up}
      responses:
        "200": {description: Whether this member has the token, content: {application/json: {schema: {type: object, required: [found], properties: {found: {type: boolean}}}}}}
        "400": *invalid
        "401": *unauthorized
        "409": &sql_failed {description: The SQL connection or statement failed, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/data-check/read:
    post:
      summary: Run one read for a data check
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [instance_id, release, read]
              properties:
                release: {type: string, description: "The caller's release, which must be the agent's"}
                instance_id: {type: string, description: The BOSH instance ID of the addressed member}
                read: {description: "One of probe, list_tables, describe_table, chunk and scan. The format is internal to the release"}
      responses:
        "200": {description: The result of the read, content: {application/json: {schema: {type: object}}}}
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
  /v1/data-check/result:
    post:
      summary: Store the result of a data check
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [instance_id, comparison, summary]
              properties:
                instance_id: {type: string, description: The BOSH instance ID of the addressed member}
                comparison: {description: "A table, and the members grouped by identical rows"}
                summary: {description: The time and totals of a finished check}
      responses:
        "200": {description: The result is stored, content: {application/json: {schema: {type: object}}}}
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
  /v1/workload:
    post:
      summary: Get the server's lock waits, transactions, statements, connections and sizes
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [with_values, limit]
              properties:
                with_values: {type: boolean, description: Whether statements keep their values}
                limit: {type: integer, description: "The most entries in each list, up to 500"}
      responses:
        "200":
          description: The document that `galera-ctl workload --json` prints
          content:
            application/json:
              schema:
                type: object
                description: Internal. `Workload` in src/workload/report.rs describes the fields.
                required: [member, is_writer, sampled_at, blockers, transactions, statements, statement_kinds, connections, databases, tables]
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
  /v1/sessions:
    post:
      summary: Find or end sessions of this member's server
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [select, end]
              properties:
                select:
                  type: object
                  description: Exactly one of the properties
                  properties:
                    id: {type: integer}
                    user: {type: string, description: Never selects the local administrator}
                end: {type: boolean, description: "Whether to end the sessions, or only to list them"}
      responses:
        "200":
          description: The selected sessions
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [id, user, is_administrator, state]
                  properties:
                    id: {type: integer}
                    user: {type: string}
                    is_administrator: {type: boolean}
                    state: {type: string, enum: [running, ending, ended]}
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
  /v1/settings:
    get:
      summary: List the overrides of server variables
      responses:
        "200":
          description: The last change of each option
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [name, value, manifest_value, token, set_by, set_at]
                  properties:
                    name: {type: string}
                    value: {type: string, nullable: true, description: Null after the override was unset}
                    manifest_value: {type: string, nullable: true, description: The manifest's value at the time of the change}
                    token: {type: string, description: New for each change}
                    set_by: {type: string}
                    set_at: {type: string, format: date-time}
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
    post:
      summary: Check an override on this member, and commit it for all members
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name, value, operator]
              properties:
                name: {type: string}
                value: {type: string, nullable: true, description: Null goes back to the manifest's value}
                operator: {type: string, description: The operator's login name}
      responses:
        "200":
          description: The change is committed. Each member applies it afterwards
          content:
            application/json:
              schema:
                type: object
                required: [name, before, value, replaced]
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
        "422": &refused {description: The request was refused. The body gives the reason, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "503": *unavailable
  /v1/settings/sync:
    post:
      summary: Apply the overrides on this member now
      responses:
        "200":
          description: The error of each override that this member does not have, by name
          content:
            application/json:
              schema:
                type: object
                additionalProperties: {type: string}
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
  /v1/access:
    get:
      summary: List the temporary accounts
      responses:
        "200":
          description: The accounts, starting with the one that expires first
          content:
            application/json:
              schema:
                type: array
                items: &temporary_account
                  type: object
                  required: [name, access, expires_at, granted_by]
                  properties:
                    name: {type: string}
                    access: {type: string, description: The role and its databases}
                    expires_at: {type: string, format: date-time}
                    granted_by: {type: string}
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
    post:
      summary: Create a temporary account
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name, role, databases, lifetime_secs, operator]
              properties:
                name: {type: string}
                role: {type: string, description: A role of seeded_users}
                databases: {type: array, items: {type: string}}
                lifetime_secs: {type: integer}
                operator: {type: string, description: The operator's login name}
      responses:
        "200":
          description: The account, with the only copy of its password
          content:
            application/json:
              schema:
                type: object
                required: [account, password]
                properties:
                  account: *temporary_account
                  password: {type: string}
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
        "422": *refused
        "503": *unavailable
  /v1/access/revoke:
    post:
      summary: Drop a temporary account
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name]
              properties:
                name: {type: string}
      responses:
        "200":
          description: The account was dropped
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AcceptedResponse"
        "400": *invalid
        "401": *unauthorized
        "409": *sql_failed
        "422": *refused
        "503": *unavailable
  /v1/commands:
    post:
      summary: Record an operator's command in this member's journal, as the event command.run
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [operator, member, command]
              properties:
                operator: {type: string, description: The operator's login name}
                member: {type: string, description: The member on whose VM the command runs}
                command: {type: string}
      responses:
        "200": *noted
        "400": *invalid
        "401": *unauthorized
        "503": *unavailable
  /v1/sql:
    get:
      summary: Turn the connection into an administrator's SQL session on this member
      parameters:
      - {name: Upgrade, in: header, required: true, schema: {type: string, enum: [mariadb]}}
      - {name: X-Galera-Operator, in: header, required: true, schema: {type: string}, description: "The operator's login name and member, separated by a space, for the audit log"}
      - {name: writer, in: query, required: false, allowEmptyValue: true, schema: {type: string}, description: End the session when this member stops being the writer}
      responses:
        "101": {description: The connection now carries MariaDB's protocol}
        "400": *invalid
        "401": *unauthorized
        "409": {description: "The server is not running, or the member is no longer the writer", content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
  /v1/report:
    get:
      summary: Stream this member's part of an incident report, with secrets masked
      parameters:
      - {name: from, in: query, description: "Start of the time window, in Unix milliseconds. Defaults to two hours before `to`", schema: {type: integer}}
      - {name: to, in: query, description: "End of the time window, in Unix milliseconds. Defaults to now", schema: {type: integer}}
      - {name: max_bytes, in: query, description: Size limit for the report. The default and maximum is 64 MiB, schema: {type: integer}}
      - {name: statement_logs, in: query, description: "With 1, include the slow query log and the audit log", schema: {type: integer}}
      responses:
        "200":
          description: One JSON object per line. The report is complete only if the last one has the type `end`
          content:
            application/x-ndjson:
              schema:
                type: object
                required: [type]
                properties:
                  type: {type: string, enum: [text, missing, end]}
                  file: {type: string, description: "For `text` and `missing`: the file's name in the report"}
                  text: {type: string, description: "For `text`: the next chunk of the file"}
                  reason: {type: string, description: "For `missing`: why the file is absent or incomplete"}
        "400": *invalid
        "401": *unauthorized
        "503": *unavailable
  /metrics:
    get:
      summary: Get metrics in the Prometheus text format
      responses:
        "200":
          description: The metrics that src/guide/reference/metrics.md lists
          content: {text/plain: {schema: {type: string, pattern: "^# HELP mariadb_galera_observed"}}}
        "401": *unauthorized
  /page:
    get:
      summary: Get the web dashboard, which shows the agent's latest poll of the cluster
      parameters:
      - {name: live, in: query, required: false, allowEmptyValue: true, schema: {type: string}, description: Reload the page every 10 s}
      responses:
        "200": {description: A self-contained HTML document, content: {text/html: {schema: {type: string, pattern: "^<!DOCTYPE html>"}}}}
        "401": *unauthorized
        "403": {description: The request has an Origin header, content: {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        "503": *unavailable
  /workload:
    get:
      summary: Get the writer's workload as a page, or this member's if there is no writer
      description: The monitoring password is not accepted.
      parameters:
      - {name: values, in: query, required: false, allowEmptyValue: true, schema: {type: string}, description: Show statements with their values}
      responses:
        "200": {description: A self-contained HTML document, content: {text/html: {schema: {type: string, pattern: "^<!DOCTYPE html>"}}}}
        "401": *unauthorized
        "409": *sql_failed
        "503": *unavailable
  /guide/troubleshooting/on-call.md:
    get:
      summary: Get a page of the guide. Every page has such a path, and /guide/CODE redirects to the runbook of a diagnosis code
      responses:
        "200": {description: A self-contained HTML document, content: {text/html: {schema: {type: string, pattern: "^<!DOCTYPE html>"}}}}
        "401": *unauthorized
  /mysql_status:
    get:
      summary: Get mariadbd's state in monit's terms (Cloud Foundry compatibility)
      responses:
        "200": {description: The state, content: {text/plain: {schema: {type: string, enum: [running, stopped, initializing, pending, failing]}}}}
        "401": *unauthorized
        "500": &failed {description: The request failed or was refused. The body gives the reason, content: {text/plain: {schema: {type: string}}}}
  /sequence_number:
    get:
      summary: Get the seqno of a stopped member (Cloud Foundry compatibility)
      responses:
        "200": {description: The seqno, content: {text/plain: {schema: {type: string, pattern: "^[0-9]+$"}}}}
        "401": *unauthorized
        "500": *failed
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
    proxy_key: {type: apiKey, in: header, name: X-Galera-Proxy-Key}
  schemas:
    AcceptedResponse: {type: object, required: [message], properties: {message: {type: string}}}
    ErrorResponse: {type: object, required: [error], properties: {error: {type: string}}}
