import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import {
  type AgentRequestOptions,
  type OnConnection,
  SecureAgent,
} from '../../../../../../src/common/runtime/node/http/agents.ts';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';

const SERVER = `
  const { parentPort, workerData } = require('node:worker_threads');
  const server = require('node:https').createServer(workerData, (_, response) => response.end());
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`;

/** Loses its core between the connection and the moment at which the request takes it. */
class PreemptedAgent extends SecureAgent {
  override createConnection(options: AgentRequestOptions, done: OnConnection): undefined {
    super.createConnection(options, (error, socket) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
      done(error, socket);
    });
  }
}

test('a request over TLS succeeds although the server is quicker than the client', async () => {
  const authority = new CertificateAuthority();
  const { privateKey, certificate } = authority.issue({ subject: [['CN', 'x']], hosts: ['127.0.0.1'] });
  const server = new Worker(SERVER, { eval: true, workerData: { key: privateKey, cert: certificate } });
  onTestFinished(async () => void (await server.terminate()));
  const [port] = await once(server, 'message');
  const options: AgentRequestOptions = {
    agent: new PreemptedAgent(),
    ca: authority.certificate,
    opening: { timeoutMs: 60_000 },
  };
  const [response] = (await once(get(`https://127.0.0.1:${port}`, options), 'response')) as [IncomingMessage];
  expect(response.resume().statusCode).toBe(200);
});
