import { readFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import { createServer } from 'node:tls';

/*
 * A TLS server that answers each connection once, as a process of its own: `bystander.js PEM-FILE PORT`. A storm aimed at
 * it shows how much a broker's clients lose by the load on the machine alone.
 */

setPriority(Math.min(19, getPriority() + 10));
const pem = readFileSync(process.argv[2]!);
createServer({ key: pem, cert: pem, noDelay: true }, socket => {
  socket.on('error', () => {});
  socket.once('data', () => socket.write('answer'));
}).listen({ host: '127.0.0.1', port: Number(process.argv[3]), backlog: 1024 });
