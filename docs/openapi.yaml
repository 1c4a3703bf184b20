openapi: 3.0.3
info:
  title: galera-agent
  version: "1"
  description: >
    How one member of a MariaDB Galera cluster is, and orders for it. Every request is answered within a
    bound, also when mariadbd hangs.
  license: {name: Apache-2.0}
security:
- basic: []
paths:
  /:
    get: &health
      summary: Whether clients may be sent to this member
      security: []
      parameters:
      - {name: current, in: query, required: false, allowEmptyValue: true, schema: {type: string}, description: "For readers: 503 `behind` where it is not Synced, and has transactions to apply"}
      responses:
        "200": {description: "`synced`: it serves; `out`, `writes-stalled` or `disk-fault`: so does it, where no other member serves without such a fault; with `: sentence` for whoever shows the password, where there is more to say", content: {text/plain: {schema: {type: string, pattern: "^(synced|out|writes-stalled|disk-fault)(: .+)?$"}}}}
        "404": {description: "It stands aside; only with the headers X-Galera-Proxy and X-Galera-Proxy-Key", content: {text/plain: {schema: {type: string}}}}
        "503": {description: "It does not serve: a word, and `word: sentence` for whoever shows the password", content: {text/plain: {schema: {type: string, pattern: "^[a-z -]+(: .+)?$"}}}}
  /galera_status:
    get: *health
  /api/v1/status:
    get:
      summary: The same, as proxies of Cloud Foundry ask
      security: []
      responses:
        "200":
          description: Galera's words, and whether the member is fit for clients
          content:
            application/json:
              schema:
                type: object
                required: [wsrep_local_state, wsrep_local_state_comment, wsrep_local_index, healthy, maintenance]
                properties:
                  wsrep_local_state: {type: integer}
                  wsrep_local_state_comment: {type: string}
                  wsrep_local_index: {type: integer}
                  healthy: {type: boolean}
                  maintenance: {type: boolean, description: Whether this member is in maintenance}
        "500": {description: SQL does not answer; a word, content: {text/plain: {schema: {type: string}}}}
  /v1/observation:
    get:
      summary: Everything that this agent can see of its member, looked at for this request; with ?latest, looked at last
      responses:
        "200":
          description: Facts with their source, no opinion
          content:
            application/json:
              schema:
                type: object
                required: [member, at, supervisor, process, process_seconds, deaths, log, ports, sql, wsrep, disk, host, peers, arbitrators, memory, maintenance, position]
                properties:
                  member: {type: object, required: [name, id, az, cluster, expects, version, boot_id, auto_recovery, series]}
                  at: {type: string, format: date-time}
                  supervisor: {type: object, required: [is]}
                  process: {type: object, nullable: true}
                  process_seconds: {type: integer, nullable: true}
                  deaths: {type: object, required: [in_a_row, last_end, last_hour, within_seconds, counted]}
                  log: {type: array, items: {type: object, required: [kind, text, times]}}
                  ports: {type: object, required: [sql, galera, ist, sst]}
                  sql: {type: object, required: [is]}
                  stalled: {type: object, nullable: true, required: [seconds, waits, behind, before, sure, forgotten]}
                  held_down: {type: boolean, description: "Whether clients are kept away because writes hang or fail, or did within 45 s"}
                  schema: {type: object, nullable: true, required: [print, server, from, to, odd]}
                  missing_tables: {type: array, items: {type: string}}
                  kept_aside: {type: array, items: {type: string}}
                  wsrep: {type: object, nullable: true}
                  disk: {type: object, required: [unreadable, initialised, user_databases, grastate, saved_view, cache_history]}
                  host: {type: object, required: [free_bytes, free_inodes, write_milliseconds, write_fault, write_fault_seconds, tmp_fault, tmp_fault_seconds, log_fault, ephemeral_free_bytes, swapped_bytes, clock, load]}
                  reserves: {type: object, required: [syncs_commits, gcache_bytes, written, data_bytes]}
                  past: {type: object, required: [last_sst, deaths, oom_kills, longest_absence, events]}
                  peers: {type: array, items: {type: object, required: [name, agent, galera]}}
                  arbitrators: {type: array, items: {type: object, required: [name, seen, why_unseen]}}
                  memory: {type: object, required: [lineage, incarnation, last_position, joining, founding, started, departed, damaged]}
                  going_for_good: {type: boolean, description: "Whether BOSH is about to delete this instance, and its disk"}
                  out: {type: boolean, description: Whether an operator has taken it out of service for clients}
                  applied_all: {type: boolean, description: "With ?applied: whether all that its group had delivered when it was asked is applied in it"}
                  maintenance: {type: object, required: [notices, unreadable, now]}
                  position: {type: object, required: [is]}
        "401": &denied {description: User name and password are needed, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "503": &unable {description: It cannot be done now, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
  /v1/relay:
    get:
      summary: What the agent of another member saw last, asked from here, for an observer that does not reach it
      parameters:
      - {name: member, in: query, required: true, schema: {type: string}, description: "That member's instance id"}
      responses:
        "200": {description: "As GET /v1/observation of that member", content: {application/json: {schema: {type: object}}}}
        "400": {description: There is no such other member, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
        "503": *unable
  /v1/hold:
    post:
      summary: The member promises not to start mariadbd except by this order
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [order, owner, reason, seconds]
              properties:
                order: &order {type: string, format: uuid}
                owner: {type: string}
                leads: {type: boolean, description: Whether the owner brings the cluster back; others who would do the same follow it}
                reason: {type: string}
                seconds: {type: integer, minimum: 1, maximum: 3600}
                renews: {type: boolean, description: Whether it only renews the hold that the order has; one that has ended is refused}
      responses: &acting
        "200": &accepted {description: It is so, content: {application/json: {schema: {$ref: "#/components/schemas/Accepted"}}}}
        "202": {description: It is under way, content: {application/json: {schema: {$ref: "#/components/schemas/Accepted"}}}}
        "400": {description: The request is not understood; nothing was changed, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
        "409": {description: "Refused, and why", content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "503": *unable
  /v1/release:
    post:
      summary: The order is over
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [order]
              properties:
                order: *order
                outcome:
                  type: object
                  nullable: true
                  additionalProperties: false
                  required: [exit, text]
                  properties:
                    exit: {type: integer}
                    text: {type: string}
      responses: *acting
  /v1/start:
    post:
      summary: Start mariadbd by this order
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [order, mode]
              properties:
                order: *order
                mode: {type: string, enum: [join, bootstrap, promote]}
                begin:
                  type: object
                  nullable: true
                  description: "For a new incarnation (bootstrap, promote): from where, and why that is allowed"
                  additionalProperties: false
                  required: [id, expect, proof, forced, left_out, past]
                  properties:
                    id: {type: string, format: uuid, description: What makes this beginning different from any other}
                    expect: {type: string, nullable: true, description: "Where the member must stand, uuid:seqno; null where a new history begins"}
                    proof: {type: string, description: The proof in words}
                    forced: {type: boolean, description: "Whether a person named the member"}
                    left_out: {type: array, items: {type: string}, description: What that person left out knowingly}
                    past: {type: array, items: {type: object}, description: "The incarnations that it goes on from, as those tell them that were seen"}
                    together: {type: object, description: "Who begins with it, and the UUID of each in their group"}
      responses: *acting
  /v1/announce:
    post:
      summary: Another member is about to begin by this order, and may be lost before anybody joins it
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [order, beginning]
              properties:
                order: *order
                beginning:
                  type: object
                  required: [id, by]
                  properties:
                    id: {type: string, format: uuid, description: The incarnation}
                    by:
                      type: object
                      description: The member
                      required: [name, id]
                      properties:
                        name: {type: string}
                        id: {type: string, description: Its instance id}
                    known_as: {type: string, format: uuid, nullable: true, description: "The UUID by which its group knows it, where it is promoted in place"}
                    lineage: {type: array, items: {type: object}, description: "The past of what it begins, with that"}
                    together: {type: object, nullable: true, description: "Who begins with it, and the UUID of each in their group"}
      responses: *acting
  /v1/stop:
    post:
      summary: Stop mariadbd; the member stays held by this order
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [order]
              properties:
                order: *order
                unless_found: {type: boolean, default: false, description: "Only where it has not found those with which it was to begin"}
      responses: *acting
  /v1/maintenance:
    get:
      summary: What this member keeps of maintenance
      responses:
        "200":
          description: The newest notice on each scope. What cannot be read counts as on
          content:
            application/json:
              schema:
                type: object
                required: [notices, unreadable, now]
                properties:
                  notices: &notices
                    type: array
                    items:
                      type: object
                      required: [scope, epoch, is]
                      properties:
                        scope: {type: string, description: "`cluster`, or the name of a member"}
                        epoch: {type: integer, minimum: 1, description: The newer word holds}
                        is: {type: string, enum: ["on", "off"]}
                        owner: {type: string, description: "For on: who works on it"}
                        reason: {type: string, description: "For on: why"}
                        since: {type: integer, description: "For on: seconds since the epoch"}
                        until: {type: integer, description: "For on: when it should be over"}
                        by: {type: string, description: "For off: who ended it"}
                        at: {type: integer, description: "For off: when"}
                        undone: {type: array, items: {type: object, required: [member, what]}}
                  unreadable: {type: string, nullable: true}
                  now: {type: integer}
        "401": *denied
        "503": *unable
    post:
      summary: Newer notices, all taken or none
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [notices]
              properties:
                notices: *notices
                set_unreadable_aside: {type: boolean, description: Whether a file that cannot be read is set aside for them}
      responses: *acting
  /v1/permit:
    post:
      summary: The member may start, or obey an order, once, although maintenance is on
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [by, reason, seconds]
              properties:
                by: {type: string}
                reason: {type: string}
                seconds: {type: integer, minimum: 1, maximum: 3600}
      responses: *acting
  /v1/departed:
    post:
      summary: Another member has left in order, and must not be taken for one that is lost
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [member]
              properties:
                member: {type: string, description: Its name}
      responses: *acting
  /v1/proxies:
    get:
      summary: What the proxies said that checked this member in the last 5 s
      responses:
        "200": &proxies
          description: One entry for each proxy
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [name, writer, avoids]
                  properties:
                    name: {type: string}
                    writer: {type: integer, nullable: true, description: The index of its writer}
                    avoids: {type: boolean, description: Whether it was told to send no new clients here}
        "401": *denied
  /v1/aside:
    post:
      summary: Proxies keep this member's clients and send no new ones, for 10 s
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: ["on"]
              properties:
                "on": {type: boolean}
                order: {type: string, description: "A UUID of whoever asks; nobody ends what another one has asked for"}
      responses:
        "200": *proxies
        "400": {description: The request is not understood, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
  /v1/close:
    post:
      summary: Close TCP sessions that are between two transactions
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [up_to]
              properties:
                up_to: {type: integer, description: The number of the last session that may be closed}
      responses:
        "200": {description: "The numbers of all TCP sessions, also of those that it has just closed", content: {application/json: {schema: {type: array, items: {type: integer}}}}}
        "400": {description: The request is not understood, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
        "409": {description: SQL refuses, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
  /v1/check:
    post:
      summary: Write a token, or look for it, to see that writes reach every member
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [token, write]
              properties:
                token: *order
                write: {type: boolean}
      responses:
        "200": {description: Whether the token is there, content: {application/json: {schema: {type: object, required: [there], properties: {there: {type: boolean}}}}}}
        "400": {description: The request is not understood, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
        "409": {description: SQL refuses, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
  /v1/report:
    get:
      summary: This member's part of an incident report, in pieces; secrets are masked
      parameters:
      - {name: from, in: query, description: "Milliseconds since 1970; two hours before `to` if not given", schema: {type: integer}}
      - {name: to, in: query, description: "Milliseconds since 1970; now if not given", schema: {type: integer}}
      - {name: largest, in: query, description: "Bytes at most; never more than 64 MiB", schema: {type: integer}}
      responses:
        "200":
          description: One JSON object a line; the last one is `end`, and where it is missing the part broke off
          content:
            application/x-ndjson:
              schema:
                type: object
                required: [is]
                properties:
                  is: {type: string, enum: [text, missing, end]}
                  file: {type: string}
                  text: {type: string}
                  why: {type: string}
        "400": {description: The request is not understood, content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": *denied
        "503": *unable
  /metrics:
    get:
      summary: What monitoring should know, in the text format of Prometheus
      responses:
        "200":
          description: Samples; docs/interface.md lists them
          content: {text/plain: {schema: {type: string, pattern: "^# HELP mariadb_galera_observed"}}}
        "401": *denied
  /page:
    get:
      summary: Diagnosis and forecast for a browser, as this agent last saw the cluster
      parameters:
      - {name: live, in: query, required: false, allowEmptyValue: true, schema: {type: string}, description: It reloads every 10 s}
      responses:
        "200": {description: One document that loads nothing, content: {text/html: {schema: {type: string, pattern: "^<!DOCTYPE html>"}}}}
        "401": *denied
        "403": {description: "The request has the header Origin; so on every route behind the password", content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "503": *unable
  /mysql_status:
    get:
      summary: The state in monit's words
      responses:
        "200": {description: A word, content: {text/plain: {schema: {type: string, enum: [running, stopped, initializing, pending, failing]}}}}
        "401": *denied
        "500": &failed {description: "It failed, and why", content: {text/plain: {schema: {type: string}}}}
  /sequence_number:
    get:
      summary: The seqno of a stopped member
      responses:
        "200": {description: The number, content: {text/plain: {schema: {type: string, pattern: "^[0-9]+$"}}}}
        "401": *denied
        "500": *failed
  /stop_mysql:
    post: &slow
      summary: Stop mariadbd, or start it; answers when it is done
      responses:
        "200": {description: Done, content: {text/plain: {schema: {type: string}}}}
        "401": *denied
        "500": *failed
  /start_mysql_bootstrap:
    post: *slow
  /start_mysql_join:
    post: *slow
  /start_mysql_single_node:
    post: *slow
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
  schemas:
    Accepted: {type: object, required: [text], properties: {text: {type: string}}}
    Problem: {type: object, required: [error], properties: {error: {type: string}}}
