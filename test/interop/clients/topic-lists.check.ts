import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startTarget } from '../../support/processes/broker-target.ts';
import { fetchPythonClients } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

// librdkafka 2.1.1 and later end the Metadata request for all topics with surplus bytes.
test.each(['older', 'newest'] as const)(
  'the %s confluent-kafka lists all topics and subscribes to a pattern of them',
  async age => {
    const python = await fetchPythonClients(age);
    const target = await startTarget('topic-lists');
    try {
      const program = join(projectRoot, 'test/interop/clients/python/topic_lists.py');
      const { stdout } = await runCommand(python, [program, target.broker.bootstrap], { timeoutMs: 120_000 });
      expect(stdout.trim().split('\n')).toEqual(['ok list_topics', 'ok subscribe to a pattern']);
    } finally {
      await target.dispose();
    }
  },
);
