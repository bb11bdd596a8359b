// Writes or reads records with the serializers of Confluent or of kafkajs, as its argument says. kafkajs carries the
// records of both. Its input is a Job of clients.check.ts. The packages are found by NODE_PATH.
const { readFileSync } = require('node:fs');
const { Kafka, logLevel, Partitioners } = require('kafkajs');

const job = JSON.parse(readFileSync(0, 'utf8'));

function confluent() {
  // The package's index would also load the SDKs of three clouds, for encryption.
  const modules = ['schemaregistry-client', 'serde/serde', 'serde/avro', 'serde/json', 'serde/protobuf'];
  const sr = Object.assign({}, ...modules.map(name => require(`@confluentinc/schemaregistry/dist/${name}`)));
  const { createFileRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf');
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');
  const files = createFileRegistry(
    fromBinary(FileDescriptorSetSchema, Buffer.from(job.descriptors, 'base64')),
  );
  const userInfo = job.login && `${job.login.username}:${job.login.password}`;
  const client = new sr.SchemaRegistryClient({
    baseURLs: [job.url],
    basicAuthCredentials: userInfo && { credentialsSource: 'USER_INFO', userInfo },
  });
  const { VALUE } = sr.SerdeType;
  return {
    async encode({ topic, kind, value, inHeader }, headers) {
      const schemaIdSerializer = inHeader ? sr.HeaderSchemaIdSerializer : sr.PrefixSchemaIdSerializer;
      if (kind.type === 'PROTOBUF') {
        const serializer = new sr.ProtobufSerializer(client, VALUE, {
          autoRegisterSchemas: true,
          schemaIdSerializer,
        });
        const message = files.getMessage(`shop.${kind.message}`);
        serializer.registry.add(message);
        return await serializer.serialize(topic, fromJson(message, value), headers);
      }
      const { type: schemaType, reference: name } = kind;
      const { version } = await client.registerFullResponse(name, { schemaType, schema: kind.money });
      const references = [{ name, subject: name, version }];
      await client.register(`${topic}-value`, { schemaType, schema: kind.order, references });
      const Serializer = schemaType === 'AVRO' ? sr.AvroSerializer : sr.JsonSerializer;
      const settings = { useLatestVersion: true, validate: true, schemaIdSerializer };
      return await new Serializer(client, VALUE, settings).serialize(topic, value, headers);
    },
    decode({ topic, kind }, { value, headers }) {
      const classes = {
        AVRO: sr.AvroDeserializer,
        JSON: sr.JsonDeserializer,
        PROTOBUF: sr.ProtobufDeserializer,
      };
      return new classes[kind.type](client, VALUE, { validate: true }).deserialize(topic, value, headers);
    },
  };
}

function kafkajs() {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry');
  // Its options name the message of a Protobuf schema, because its records do not.
  const registryFor = kind =>
    new SchemaRegistry({ host: job.url, auth: job.login }, { PROTOBUF: { messageName: kind?.message } });
  return {
    async encode({ topic, kind, value }) {
      const { type, reference: name } = kind;
      const registry = registryFor(kind);
      await registryFor().register({ type, schema: kind.money }, { subject: name });
      const { version } = (await registry.api.Subject.latestVersion({ subject: name })).data();
      const references = [{ name, subject: name, version }];
      const { id } = await registry.register(
        { type, schema: kind.order, references },
        { subject: `${topic}-value` },
      );
      return await registry.encode(id, value);
    },
    decode: ({ kind }, { value }) => registryFor(kind).decode(value),
  };
}

async function print(work) {
  const result = await work().catch(error => ({ error: String(error) }));
  console.log(JSON.stringify(result, (key, value) => (key === '$typeName' ? undefined : value)));
}

async function write(kafka, serde) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const record of job.records) {
    await print(async () => {
      const headers = {};
      const value = await serde.encode(record, headers);
      await producer.send({ topic: record.topic, messages: [{ value, headers }] });
      return 'written';
    });
  }
  await producer.disconnect();
}

async function read(kafka, serde) {
  const consumer = kafka.consumer({ groupId: `readers-${process.argv[2]}`, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topics: job.records.map(({ topic }) => topic), fromBeginning: true });
  const messages = new Map();
  await new Promise(resolve => {
    const eachMessage = ({ topic, message }) => {
      if (messages.set(topic, message).size === job.records.length) resolve();
    };
    consumer.run({ autoCommit: false, eachMessage });
  });
  await consumer.disconnect();
  for (const record of job.records) await print(() => serde.decode(record, messages.get(record.topic)));
}

const serde = { confluent, kafkajs }[process.argv[2]]();
const kafka = new Kafka({
  ...job.kafkajs,
  logLevel: logLevel.ERROR,
  connectionTimeout: 30_000,
  logCreator: () => console.error,
});
({ write, read })[job.action](kafka, serde);
