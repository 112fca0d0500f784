# Alert rules for Prometheus. List this file under `rule_files` in prometheus.yml, and give the jobs
# that scrape Tangleway names that start with "tangleway". `keep_firing_for`, which bridges a
# restart, needs Prometheus 2.42.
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

      # An alert's sentence may change, which would restart `for`; its kind does not.
      - alert: TanglewayFault
        expr: tangleway_alert{severity!="warning",kind!="overload"}
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: '{{ if eq $labels.severity "urgent" }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: >-
            {{ $labels.about }}:
            {{ with printf "tangleway_fault{instance=%q,who=%q,about=%q}" $labels.instance
            $labels.who $labels.about | query }}{{ . | first | label "reason" }}{{ end }}

      # The site knows its circuits, phases and tolerance, and has waited five minutes already.
      - alert: TanglewayOverload
        expr: tangleway_alert{kind="overload"}
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} draws more than its limit: see tangleway site show"

      - alert: TanglewayLedgerAlarm
        expr: tangleway_alarms_total > 0
        keep_firing_for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has evidence of an invalid ledger: audit it"
