import { cpSync, renameSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { Verdict } from '../../../../src/common/protocol/messages/01-fetch.ts';
import { TestBroker } from '../../../support/test-broker.ts';
import { runTool } from '../../../support/tool-runner.ts';
import { batchOf } from '../log/log-fixture.ts';

test.each([
  ['in place', Verdict.WHOLE],
  ['replaced', Verdict.LACKING],
])('a log whose open segment is %s has the verdict %i', { timeout: 30_000 }, async (state, verdict) => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  await runTool(['topic', 'create', 'orders', '-b', broker.bootstrap]);
  const { logManager } = broker.services;
  const log = logManager.getLog({ topic: 'orders', partition: 0 })!;
  log.appendAsLeader(batchOf(), 0);
  await expect.poll(() => log.logEndOffset).toBe(1);
  const { path } = log.segments.active.log;
  if (state === 'replaced') {
    cpSync(path, `${path}.old`);
    renameSync(`${path}.old`, path);
  }
  const claim = { start: 0, end: 1, epoch: 0, ageMs: Infinity };
  await expect.poll(() => logManager.verifier.verdictOf(log, claim), { timeout: 20_000 }).toBe(verdict);
});
