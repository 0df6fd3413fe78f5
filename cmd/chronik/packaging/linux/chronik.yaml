# Settings of this machine's Chronik node. Each flag of 'chronik start' is a key here.
# 'chronik start --config /etc/chronik/chronik.yaml --check' validates and prints the settings.
# To apply them: systemctl restart chronik. In a cluster, one node at a time:
#   chronik cluster can-stop --wait 1h && systemctl restart chronik && chronik doctor ready --wait 1h

data-dir: /var/lib/chronik

# To accept clients from other machines:
#kafka-addr: 0.0.0.0:9092
#advertise-kafka-addr: broker1.example:9092

# To form a three-node cluster, set these on all three nodes before their first start:
#expect: 3
#join: broker1.example:9193, broker2.example:9193, broker3.example:9193
