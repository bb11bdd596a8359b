import { MockS3 } from '../support/mock-s3.ts';

/*
 * An S3 server in memory, as a process of its own, so that its work does not delay the clients that are measured:
 * `slow-store.js DELAY-MS`. It prints the properties of a broker that uses it, as one line of JSON. At
 * each SIGUSR2 it prints the bytes that ranged reads have asked for since the last one.
 */

const server = await MockS3.start();
server.delayMs = Number(process.argv[2]);
process.stdout.write(`${JSON.stringify(server.properties)}\n`);
process.on('SIGUSR2', () => {
  let bytes = 0;
  for (const { headers } of server.requests.splice(0)) {
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
    if (last !== undefined) bytes += Number(last) - Number(first) + 1;
  }
  process.stdout.write(`${bytes}\n`);
});
