// The first thing that users of NestJS do with Kafka: an event, and a request with its answer. Argument: bootstrap address.
// The packages are found by NODE_PATH.
require('reflect-metadata');
const { Controller, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { ClientKafka, EventPattern, MessagePattern, Transport } = require('@nestjs/microservices');
const { Kafka, logLevel } = require('kafkajs');
const { firstValueFrom, timeout } = require('rxjs');

const client = { clientId: 'nestjs', brokers: process.argv[2].split(',') };
let onEvent;
const event = new Promise(resolve => {
  onEvent = resolve;
});

class Handlers {
  happened(payload) {
    onEvent(payload);
  }
  sum({ numbers }) {
    return { sum: numbers.reduce((a, b) => a + b) };
  }
}
const method = name => [Handlers.prototype, name, Object.getOwnPropertyDescriptor(Handlers.prototype, name)];
EventPattern('nestjs.events')(...method('happened'));
MessagePattern('nestjs.sum')(...method('sum'));
Controller()(Handlers);
class Application {}
Module({ controllers: [Handlers] })(Application);

async function walk(name, action) {
  const line = { method: name, case: '', outcome: 'ok', text: '', ms: 0 };
  const startedAt = Date.now();
  try {
    await action();
  } catch (error) {
    line.outcome = error.type ?? error.name;
    line.text = `${error.message}`;
  }
  line.ms = Date.now() - startedAt;
  console.log(JSON.stringify(line));
}

async function main() {
  // NestJS does not start while a topic is missing, also where brokers make topics on demand.
  const admin = new Kafka({ ...client, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  const topics = ['nestjs.events', 'nestjs.sum', 'nestjs.sum.reply'].map(topic => ({ topic }));
  await walk('Admin.createTopics', () => admin.createTopics({ topics }));
  await admin.disconnect();
  const options = { client, consumer: { groupId: 'nestjs' }, subscribe: { fromBeginning: true } };
  const sender = new ClientKafka({ client, consumer: { groupId: 'nestjs-client' } });
  let application;
  await walk('NestFactory.createMicroservice', async () => {
    application = await NestFactory.createMicroservice(Application, {
      transport: Transport.KAFKA,
      options,
      logger: ['error'],
    });
    await application.listen();
  });
  await walk('ClientKafka.connect', async () => {
    sender.subscribeToResponseOf('nestjs.sum');
    await sender.connect();
  });
  await walk('ClientKafka.emit', async () => {
    await firstValueFrom(sender.emit('nestjs.events', { n: 1 }));
    if ((await event).n !== 1) throw new Error('another event');
  });
  await walk('ClientKafka.send', async () => {
    const answer = await firstValueFrom(sender.send('nestjs.sum', { numbers: [1, 2] }).pipe(timeout(30_000)));
    if (answer.sum !== 3) throw new Error(`the sum is ${JSON.stringify(answer)}`);
  });
  await walk('ClientKafka.close', () => sender.close());
  await walk('INestMicroservice.close', () => application.close());
}

main();
