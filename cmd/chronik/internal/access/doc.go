// Package access turns Kafka client settings into TLS and SASL connections to brokers and to the
// admin API. It reads properties files of Java clients and librdkafka, and stores profiles.
//
// Its errors never contain a secret.
package access
