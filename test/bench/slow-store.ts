import { MockS3 } from '../support/mock-s3.ts';

/*
 * An S3 server in memory, as a process of its own, so that its work does not delay the clients that are measured:
 * `slow-store.js DELAY-MS`. It prints the properties of a broker that uses it, as one line of JSON.
 */

const server = await MockS3.start();
server.delayMs = Number(process.argv[2]);
process.stdout.write(`${JSON.stringify(server.properties)}\n`);
