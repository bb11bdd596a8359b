import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startTarget } from '../../support/broker-target.ts';
import { fetchPython } from '../../support/client-tools.ts';
import { projectRoot } from '../../support/project.ts';
import { runCommand } from '../../support/run-command.ts';

// librdkafka 2.1.1 and later end the Metadata request for all topics with surplus bytes.
test.each(['2.3.0', '2.16.2'])(
  'confluent-kafka %s lists all topics and subscribes to a pattern of them',
  async version => {
    const python = await fetchPython(version);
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
