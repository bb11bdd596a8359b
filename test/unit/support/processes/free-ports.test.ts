import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { freePorts } from '../../../support/processes/free-ports.ts';

test('no port is given twice, also as the partner of another', async () => {
  const [plain, near, far] = await Promise.all([freePorts(70), freePorts(30, 1), freePorts(6, 2_000)]);
  const all = [...plain, ...near, ...near.map(port => port + 1), ...far, ...far.map(port => port + 2_000)];
  expect(new Set(all).size).toBe(142);
});

test('the block of a port that was given is closed to other processes', async () => {
  const [port] = await freePorts(1);
  const error = await new Promise(resolve => {
    const server = createServer().once('error', resolve);
    server.listen(port! - (port! % 50), '127.0.0.1', () => server.close(resolve));
  });
  expect(error).toMatchObject({ code: 'EADDRINUSE' });
});
