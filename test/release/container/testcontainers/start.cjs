// Starts the image with Testcontainers for Node. testcontainers.check.ts describes the input and the output.
const { readFileSync } = require('node:fs');
const { KafkaContainer } = require('@testcontainers/kafka');

async function main(variant) {
  const port = variant === 'sasl' ? 9096 : 9093;
  const kafka =
    variant === 'zookeeper'
      ? new KafkaContainer('odradek:0.4.0')
      : new KafkaContainer('odradek:8.0.0').withKraft();
  if (variant === 'sasl') {
    kafka.withSaslSslListener({
      port,
      sasl: { mechanism: 'SCRAM-SHA-512', user: { name: 'app', password: 'of-the-script' } },
      keystore: { content: readFileSync('secrets/node.p12'), passphrase: process.env.STORE_PASSWORD },
    });
  }
  // Only for Podman 4.3: it reports every port of EXPOSE as published, so the library would wait for these two.
  const node = await kafka.withExposedPorts(9092, 9404).start();
  console.log('started', node.getId(), `${node.getHost()}:${node.getMappedPort(port)}`);
  process.stdin.on('end', () => node.stop()).resume();
}

void main(process.argv[2]);
