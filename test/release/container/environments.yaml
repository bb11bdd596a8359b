# Compose files in the styles that are written for the images of Apache Kafka, Confluent, Bitnami and wurstmeister, without
# their `image` lines. compose.check.ts runs each document. Its `x-check` has:
#
#   clients   on the machine: an address and properties of kcat. Each one writes and reads
#   refused   clients that must not get in
#   inside    an address at which another container writes and reads
#   brokers   the number of brokers that a client sees; default 1
#   named     the variables that each node must name as having no effect, and no others
#   configs   keys with the values that the first broker must report
#   commands  shell commands for the first container, each with a part of its output
#   data      a file that must be in the volumes afterwards
#   files     further files for mounts, beside those of certificates.ts
---
x-check: { name: "Apache: no variables", clients: [localhost:9092], named: [] }
services:
  kafka:
    ports: ["9092:9092"]
---
x-check:
  name: "Apache: one node with the variables for one replica"
  clients: [localhost:9092]
  named: []
  configs: { num.partitions: "3" }
services:
  broker:
    ports: ["9092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_NUM_PARTITIONS: 3
    healthcheck:
      test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092 > /dev/null 2>&1
---
x-check:
  name: "Apache: one listener for the machine and one for other containers"
  clients: [localhost:29092]
  inside: kafka:19092
  named: [KAFKA_HEAP_OPTS, KAFKA_NUM_IO_THREADS]
  data: data/meta.properties
services:
  kafka:
    hostname: kafka
    ports: ["29092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      CLUSTER_ID: q1Sh-9_ISia_zwGINzRvyQ
      KAFKA_NODE_ID: 7
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT_HOST://localhost:29092,PLAINTEXT://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 7@kafka:29093
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_HEAP_OPTS: -Xms256m -Xmx256m
      KAFKA_NUM_IO_THREADS: 2
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-cluster.sh, cluster-id, --bootstrap-server, "kafka:19092"]
---
x-check:
  name: "Apache: a name as the cluster id, misspelt variables and a quiet log"
  clients: [localhost:9092]
  named: [KAFKA_LOG4J_LOGGERS, KAFKA_LOG_RETENTION_HOUR, KAFKA_OPTS]
  data: logs/meta.properties
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["logs:/tmp/kraft-combined-logs"]
    environment:
      - CLUSTER_ID=local-cluster
      - KAFKA_NODE_ID=1
      - KAFKA_PROCESS_ROLES=controller,broker
      - KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:9092
      - KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093
      - KAFKA_LOG_DIRS=/tmp/kraft-combined-logs
      - KAFKA_LOG_RETENTION_HOUR=1
      - KAFKA_CREATE_TOPICS=orders:1:1
      - KAFKA_OPTS=-Dpassword=s3cr3t
      - KAFKA_LOG4J_ROOT_LOGLEVEL=ERROR
      - KAFKA_LOG4J_LOGGERS=kafka.controller=WARN
    healthcheck:
      test: nc -z localhost 9092 || exit 1
---
x-check:
  name: "Apache: three nodes that are broker and controller"
  clients: [localhost:19092, localhost:30092]
  inside: kafka-2:9092
  brokers: 3
  named: []
x-common: &node
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,EXTERNAL://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
services:
  kafka-1:
    ports: ["19092:9094"]
    environment: { <<: *node, KAFKA_NODE_ID: 1, KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kafka-1:9092,EXTERNAL://localhost:19092" }
  kafka-2:
    ports: ["29092:9094"]
    environment: { <<: *node, KAFKA_NODE_ID: 2, KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kafka-2:9092,EXTERNAL://localhost:29092" }
  kafka-3:
    ports: ["30092:9094"]
    environment: { <<: *node, KAFKA_NODE_ID: 3, KAFKA_ADVERTISED_LISTENERS: "INTERNAL://kafka-3:9092,EXTERNAL://localhost:30092" }
---
x-check:
  name: "Apache: three controllers and two brokers, without a cluster id"
  clients: [localhost:19092]
  brokers: 2
  named: []
x-common: &node
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
x-controller: &controller
  <<: *node
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: CONTROLLER://:9093
  KAFKA_ADVERTISED_LISTENERS: ""
x-broker: &broker
  <<: *node
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT
services:
  broker-1:
    ports: ["19092:19092"]
    environment: { <<: *broker, KAFKA_NODE_ID: 4, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-1:9092,OUTSIDE://localhost:19092" }
  broker-2:
    ports: ["29092:29092"]
    environment: { <<: *broker, KAFKA_NODE_ID: 5, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-2:9092,OUTSIDE://localhost:29092" }
  controller-1: { environment: { <<: *controller, KAFKA_NODE_ID: 1 } }
  controller-2: { environment: { <<: *controller, KAFKA_NODE_ID: 2 } }
  controller-3: { environment: { <<: *controller, KAFKA_NODE_ID: 3 } }
---
x-check:
  name: "Apache: a mounted file, with variables over it"
  clients: [localhost:9092]
  named: []
  configs: { num.partitions: "4", log.retention.hours: "12" }
  files:
    config/server.properties: |
      process.roles=broker
      listeners=PLAINTEXT://:9092,CONTROLLER://:9093
      advertised.listeners=PLAINTEXT://localhost:9092
      controller.listener.names=CONTROLLER
      num.partitions=2
      log.retention.hours=12
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["./config:/mnt/shared/config:ro"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_NUM_PARTITIONS: 4
---
x-check:
  name: "Apache: TLS with client certificates, from stores and passwords in /etc/kafka/secrets"
  clients:
    - localhost:9093 security.protocol=SSL ssl.ca.location=secrets/kafka.truststore.pem
      ssl.certificate.location=secrets/kafka.keystore.pem ssl.key.location=secrets/kafka.keystore.key
  refused: [localhost:9093 security.protocol=SSL ssl.ca.location=secrets/kafka.truststore.pem]
  named: []
services:
  kafka:
    ports: ["9093:9093"]
    volumes: ["./secrets:/etc/kafka/secrets:ro"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: SSL://:9093,CONTROLLER://:29093,SSL-INTERNAL://:19093
      KAFKA_ADVERTISED_LISTENERS: SSL://localhost:9093,SSL-INTERNAL://kafka:19093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
      KAFKA_INTER_BROKER_LISTENER_NAME: SSL-INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:29093
      KAFKA_SSL_KEYSTORE_FILENAME: kafka.keystore.jks
      KAFKA_SSL_KEYSTORE_CREDENTIALS: store-password
      KAFKA_SSL_KEY_CREDENTIALS: store-password
      KAFKA_SSL_TRUSTSTORE_FILENAME: kafka.truststore.jks
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: store-password
      KAFKA_SSL_CLIENT_AUTH: required
      KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: ""
---
x-check:
  name: "Apache: SASL PLAIN from a JAAS file"
  clients: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=app sasl.password=s3cr3t-app]
  refused: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=app sasl.password=wrong]
  named: []
  files:
    jaas.conf: |
      KafkaServer {
        org.apache.kafka.common.security.plain.PlainLoginModule required
        username="admin" password="s3cr3t-admin" user_admin="s3cr3t-admin" user_app="s3cr3t-app";
      };
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["./jaas.conf:/etc/kafka/jaas.conf:ro"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: SASL_PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://localhost:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_SECURITY_INTER_BROKER_PROTOCOL: SASL_PLAINTEXT
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/jaas.conf
---
x-check:
  name: "Apache: logins in a variable of several lines, at a listener with an underscore, and ACLs"
  clients: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=admin sasl.password=s3cr3t-admin]
  refused: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=guest sasl.password=s3cr3t-guest]
  named: []
services:
  kafka:
    ports: ["9092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: SASL_HOST://:9092,CONTROLLER://:9093,BROKER://:9094
      KAFKA_ADVERTISED_LISTENERS: SASL_HOST://localhost:9092,BROKER://kafka:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: SASL_HOST:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: BROKER
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_LISTENER_NAME_SASL__HOST_PLAIN_SASL_JAAS_CONFIG: |
        org.apache.kafka.common.security.plain.PlainLoginModule required \
          user_admin="s3cr3t-admin" \
          user_guest="s3cr3t-guest";
      KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      KAFKA_SUPER_USERS: User:admin;User:ANONYMOUS
---
x-check:
  name: "Apache: three nodes whose controllers use TLS and SASL"
  inside: kafka-3:9092
  brokers: 3
  named: []
x-common: &node
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
  KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
  KAFKA_LISTENER_NAME_CONTROLLER_PLAIN_SASL_JAAS_CONFIG: >-
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="node" password="s3cr3t-node" user_node="s3cr3t-node";
  KAFKA_SSL_KEYSTORE_LOCATION: /certs/node.p12
  KAFKA_SSL_KEYSTORE_TYPE: PKCS12
  KAFKA_SSL_KEYSTORE_PASSWORD: s3cr3t-store
  KAFKA_SSL_TRUSTSTORE_LOCATION: /certs/kafka.truststore.jks
  KAFKA_SSL_TRUSTSTORE_PASSWORD: s3cr3t-store
services:
  kafka-1: { hostname: kafka-1, volumes: ["./secrets:/certs:ro"], environment: { <<: *node, KAFKA_NODE_ID: 1 } }
  kafka-2: { hostname: kafka-2, volumes: ["./secrets:/certs:ro"], environment: { <<: *node, KAFKA_NODE_ID: 2 } }
  kafka-3: { hostname: kafka-3, volumes: ["./secrets:/certs:ro"], environment: { <<: *node, KAFKA_NODE_ID: 3 } }
---
x-check:
  name: "Apache: a command of its own that ends in the image's script, and a read-only image"
  clients: [localhost:9092]
  named: []
  configs: { broker.rack: left }
services:
  kafka:
    ports: ["9092:9092"]
    read_only: true
    command: [bash, -c, "export KAFKA_BROKER_RACK=left && exec /etc/kafka/docker/run KAFKA_NODE_ID=3"]
    environment:
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 3@localhost:9093
---
x-check:
  name: "Confluent: one node with JMX, on the default directory"
  clients: [localhost:9092]
  inside: broker:29092
  named:
    - CONFLUENT_METRICS_ENABLE
    - KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR
    - KAFKA_JMX_HOSTNAME
    - KAFKA_JMX_PORT
    - KAFKA_METRIC_REPORTERS
  data: data/meta.properties
services:
  broker:
    hostname: broker
    ports: ["9092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk
      KAFKA_BROKER_ID: 1
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker:29093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_JMX_PORT: 9101
      KAFKA_JMX_HOSTNAME: localhost
      KAFKA_METRIC_REPORTERS: io.confluent.metrics.reporter.ConfluentMetricsReporter
      KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR: 1
      CONFLUENT_METRICS_ENABLE: "false"
    healthcheck:
      test: [CMD, kafka-topics, --bootstrap-server, "broker:29092", --list]
---
x-check:
  name: "Confluent: the only broker of a file with ZooKeeper"
  clients: [localhost:29092]
  inside: kafka:9092
  named: [KAFKA_ZOOKEEPER_CONNECT]
services:
  kafka:
    ports: ["29092:29092"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092,PLAINTEXT_HOST://localhost:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    healthcheck:
      test: [CMD-SHELL, "echo > /dev/tcp/localhost/9092"]
---
x-check:
  name: "Confluent: a script that edits the image's scripts, to format with a user of SCRAM"
  clients:
    - localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 sasl.username=admin sasl.password=s3cr3t-admin
  refused: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 sasl.username=admin sasl.password=wrong]
  named: []
  files:
    prepare.sh: |
      sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
      echo 'kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) -c /etc/kafka/kafka.properties' \
        '--add-scram "SCRAM-SHA-512=[name=admin,password=$ADMIN_PASSWORD]"' >> /etc/confluent/docker/ensure
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["./prepare.sh:/tmp/prepare.sh:ro"]
    command: [bash, -c, "sh /tmp/prepare.sh && exec /etc/confluent/docker/run"]
    environment:
      ADMIN_PASSWORD: s3cr3t-admin
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: CLIENT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: CLIENT://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CLIENT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-512
      KAFKA_LISTENER_NAME_CLIENT_SCRAM___SHA___512_SASL_JAAS_CONFIG: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="s3cr3t-admin";
---
x-check:
  name: "Confluent: one controller and one broker"
  clients: [localhost:9092]
  named: [KAFKA_TOOLS_LOG4J_LOGLEVEL]
x-common: &node
  CLUSTER_ID: Nk018hRAQFytWskYqtQduw
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9991@controller:29093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_TOOLS_LOG4J_LOGLEVEL: ERROR
services:
  broker:
    ports: ["9092:9092"]
    environment: { <<: *node, KAFKA_NODE_ID: 1, KAFKA_PROCESS_ROLES: broker, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:9092" }
  controller:
    environment: { <<: *node, KAFKA_NODE_ID: 9991, KAFKA_PROCESS_ROLES: controller, KAFKA_LISTENERS: "CONTROLLER://controller:29093" }
---
x-check:
  name: "Bitnami: one node with a volume"
  clients: [localhost:9094]
  inside: kafka:9092
  named: []
  configs: { message.max.bytes: "5000000" }
  data: data/kafka/data/meta.properties
services:
  kafka:
    ports: ["9094:9094"]
    volumes: ["data:/bitnami"]
    environment:
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092,EXTERNAL://localhost:9094
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_INTER_BROKER_LISTENER_NAME=PLAINTEXT
      - KAFKA_CFG_MESSAGE_MAX_BYTES=5000000
    healthcheck:
      test: kafka-topics.sh --bootstrap-server localhost:9092 --list
---
x-check:
  name: "Bitnami: the variables of its first images without ZooKeeper, as its user"
  clients: [localhost:9092]
  named: [ALLOW_PLAINTEXT_LISTENER, BITNAMI_DEBUG, KAFKA_ENABLE_KRAFT]
  data: data/data/meta.properties
services:
  kafka:
    user: "1001"
    ports: ["9092:9092"]
    volumes: ["data:/bitnami/kafka"]
    environment:
      - BITNAMI_DEBUG=true
      - ALLOW_PLAINTEXT_LISTENER=yes
      - KAFKA_ENABLE_KRAFT=yes
      - KAFKA_BROKER_ID=1
      - KAFKA_CFG_PROCESS_ROLES=broker,controller
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:9092
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:9093
    healthcheck:
      test: [CMD, /opt/bitnami/kafka/bin/kafka-topics.sh, --bootstrap-server, "127.0.0.1:9092", --list]
---
x-check:
  name: "Bitnami: three nodes with a dynamic quorum"
  inside: kafka-1:9092
  brokers: 3
  named: []
x-common: &node
  KAFKA_KRAFT_CLUSTER_ID: abcdefghijklmnopqrstuv
  KAFKA_INITIAL_CONTROLLERS: 0@kafka-1:9093:bcdefghijklmnopqrstuvw,1@kafka-2:9093:cdefghijklmnopqrstuvwA,2@kafka-3:9093:defghijklmnopqrstuvwxQ
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: kafka-1:9093,kafka-2:9093,kafka-3:9093
  KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR: 3
services:
  kafka-1: { environment: { <<: *node, KAFKA_CFG_NODE_ID: 0 } }
  kafka-2: { environment: { <<: *node, KAFKA_CFG_NODE_ID: 1 } }
  kafka-3: { environment: { <<: *node, KAFKA_CFG_NODE_ID: 2 } }
---
x-check:
  name: "Bitnami: one node that names itself as the bootstrap server of a dynamic quorum"
  inside: kafka:9092
  named: []
services:
  kafka:
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: kafka:9093
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
---
x-check:
  name: "Bitnami: users for PLAIN and SCRAM, with passwords from a secret"
  clients:
    - localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=alice sasl.password=s3cr3t-a
    - localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-256 sasl.username=bob sasl.password=s3cr3t-b
  refused: [localhost:9092 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=user sasl.password=bitnami]
  named: [KAFKA_CLIENT_LISTENER_NAME]
  files: { passwords: "s3cr3t-a,s3cr3t-b\n" }
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["./passwords:/run/secrets/passwords:ro"]
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_LISTENERS: SASL_PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: SASL_PLAINTEXT://localhost:9092
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:SASL_PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_INTER_BROKER_LISTENER_NAME: SASL_PLAINTEXT
      KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: PLAIN
      KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
      KAFKA_CLIENT_LISTENER_NAME: SASL_PLAINTEXT
      KAFKA_CLIENT_USERS: alice,bob
      KAFKA_CLIENT_PASSWORDS_FILE: /run/secrets/passwords
      KAFKA_CONTROLLER_USER: controller
      KAFKA_CONTROLLER_PASSWORD: s3cr3t "with" \ signs
      KAFKA_INTER_BROKER_USER: broker
      KAFKA_INTER_BROKER_PASSWORD: s3cr3t-broker
---
x-check:
  name: "Bitnami: SASL over TLS with JKS stores"
  clients:
    - localhost:9092 security.protocol=SASL_SSL ssl.ca.location=secrets/kafka.truststore.pem
      sasl.mechanism=SCRAM-SHA-512 sasl.username=user sasl.password=s3cr3t-user
  named: []
services:
  kafka:
    ports: ["9092:9092"]
    volumes:
      - ./secrets/kafka.keystore.jks:/opt/bitnami/kafka/config/certs/kafka.keystore.jks:ro
      - ./secrets/kafka.truststore.jks:/opt/bitnami/kafka/config/certs/kafka.truststore.jks:ro
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_LISTENERS: SASL_SSL://:9092,CONTROLLER://:9093,INTERNAL://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: SASL_SSL://localhost:9092,INTERNAL://kafka:9094
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,INTERNAL:PLAINTEXT
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CLIENT_PASSWORDS: s3cr3t-user
      KAFKA_TLS_TYPE: JKS
      KAFKA_CERTIFICATE_PASSWORD: s3cr3t-store
---
x-check:
  name: "Bitnami: TLS with PEM files"
  clients: [localhost:9092 security.protocol=SSL ssl.ca.location=secrets/kafka.truststore.pem]
  refused: [localhost:9092]
  named: []
services:
  kafka:
    ports: ["9092:9092"]
    volumes: ["./secrets:/bitnami/kafka/config/certs:ro"]
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_LISTENERS: SECURE://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: SECURE://localhost:9092
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,SECURE:SSL
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_INTER_BROKER_LISTENER_NAME: SECURE
      KAFKA_TLS_TYPE: PEM
      KAFKA_TLS_CLIENT_AUTH: none
---
x-check:
  name: "Bitnami: the only broker of a file with ZooKeeper"
  inside: kafka:9092
  named: [ALLOW_PLAINTEXT_LISTENER, KAFKA_CFG_ZOOKEEPER_CONNECT]
services:
  kafka:
    environment:
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,EXTERNAL://:9093
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,EXTERNAL://localhost:9093
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT
      - ALLOW_PLAINTEXT_LISTENER=yes
---
x-check:
  name: "Odradek: a host name and one key for the default node"
  inside: kafka:9092
  named: []
  configs: { num.partitions: "2" }
  data: data/meta.properties
services:
  kafka:
    volumes: ["data:/var/lib/odradek"]
    environment: { ADVERTISED_HOST: kafka, KAFKA_NUM_PARTITIONS: 2 }
---
x-check:
  name: "Apache: a cluster id with quotes, and the folders and commands of the other images"
  clients: [localhost:9092]
  named: []
  commands:
    opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092: "'café 1'"
    touch /opt/{,bitnami/}kafka/{config,logs}/a /var/log/kafka/a /mnt/shared/config/a ~appuser/a && echo written: written
    cub kafka-ready 2 3 -b localhost:9092 2>&1 || echo failed: failed
services:
  kafka:
    user: appuser
    ports: ["9092:9092"]
    environment: ["CLUSTER_ID='café 1'"]
---
x-check:
  name: "Bitnami: its scripts and JAAS file, and the authorizer for ZooKeeper, which denies by default"
  clients: [localhost:9093 security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=admin sasl.password=s3cr3t-admin]
  refused: [localhost:9092]
  named: [KAFKA_CFG_ZOOKEEPER_CONNECT]
  files:
    jaas.conf: |
      KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="s3cr3t-admin"; };
services:
  kafka:
    ports: ["9092:9092", "9093:9093"]
    volumes: ["./jaas.conf:/bitnami/kafka/config/kafka_jaas.conf:ro"]
    entrypoint: [sh, -c, "/opt/bitnami/scripts/kafka/setup.sh && exec /entrypoint.sh /run.sh"]
    environment:
      KAFKA_CFG_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093
      KAFKA_CFG_AUTHORIZER_CLASS_NAME: kafka.security.authorizer.AclAuthorizer
      KAFKA_CFG_SUPER_USERS: User:admin
---
x-check:
  name: "wurstmeister: a host name, topics and a volume"
  inside: kafka:9092
  named: [KAFKA_ZOOKEEPER_CONNECT]
  data: data/kafka-logs/orders-2
  commands:
    kafka-topics.sh --bootstrap-server kafka:9092 --describe --topic prices: cleanup.policy=compact
services:
  kafka:
    command: [start-kafka.sh]
    volumes: ["data:/kafka"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_HOST_NAME: kafka
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_CREATE_TOPICS: orders:3:1,prices:1:1:compact
