# Settings of this machine's Chronik node. Each flag of 'chronik start' is a key here;
# 'chronik start --config /etc/chronik/chronik.yaml --check' tells what comes of them.
# To apply them: systemctl restart chronik. In a cluster, on one node after the other:
#   chronik cluster can-stop --wait 1h && systemctl restart chronik && chronik doctor ready --wait 1h

data-dir: /var/lib/chronik

# A node that others reach, alone or in a cluster:
#kafka-addr: 0.0.0.0:9092
#advertise-kafka-addr: broker1.example:9092

# A cluster of three is formed by nodes that start for the first time with these two:
#expect: 3
#join: broker1.example:9193, broker2.example:9193, broker3.example:9193
