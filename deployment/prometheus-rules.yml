# Alert rules for Prometheus. List this file under `rule_files` in prometheus.yml, and give the jobs
# that scrape Tangleway names that start with "tangleway".
groups:
  - name: tangleway
    rules:
      - alert: TanglewayDown
        expr: up{job=~"tangleway.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer: check that it runs"

      - alert: TanglewayFrozen
        expr: tangleway_figures_age_seconds > 60
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} serves old figures: read its log, and restart it"

      # An alert's sentence may change, which would restart `for`; its kind does not. Programs up to
      # 0.10.0 have only the sentence.
      - alert: TanglewayFault
        expr: >
          tangleway_alert{severity!="warning"}
          or (max without (reason) (tangleway_fault) unless on (job, instance) tangleway_alert)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.about }}:
            {{ with printf "tangleway_fault{instance=%q,who=%q,about=%q}" $labels.instance
            $labels.who $labels.about | query }}{{ . | first | label "reason" }}{{ end }}

      # A site without a meter has no building. A high voltage adds a few percent to each outlet.
      - alert: TanglewayOverload
        expr: >
          (tangleway_power_watts + tangleway_building_watts or tangleway_power_watts)
          > 1.05 * tangleway_limit_watts
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} draws more than its limit: see tangleway site show"

      - alert: TanglewayLedgerAlarm
        expr: tangleway_alarms_total > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has evidence of an invalid ledger: audit it"
