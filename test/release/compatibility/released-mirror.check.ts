import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { deleteRecords } from '../../../src/common/client/admin/delete-records.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { PATIENCE, ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { RELEASES } from '../../support/checkout/released-odradek.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';

const TEST_MS = 420_000;

test.each(RELEASES.filter(({ format }) => format >= 6))(
  'this version continues the mirror of release $commit, with its pause, stops, promotions and open transactions',
  async ({ commit }) => {
    const east = await ClusterWithClients.start({ topics: { orders: 1, moved: 1, overtaken: 1 } });
    const folder = temporaryFolder('released-mirror');
    onTestFinished(() => folder.remove());
    writeFileSync(join(folder.path, 'east.properties'), `bootstrap.servers=${east.cluster.bootstrapServers}`);
    const properties = { 'odradek.mirror.directory': folder.path, 'odradek.mirror.interval.ms': '200' };
    const { released, current } = await onSameDirectory(commit, { properties });
    const run = (line: string) => runTool([...line.split(' '), '-b', current.bootstrap]);
    const must = async (line: string): Promise<string> => {
      const { exitCode, stdout, stderr } = await run(line);
      expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(0);
      return stdout;
    };
    const untilOutput = (line: string, text: string) =>
      expect.poll(async () => (await run(line)).stdout, PATIENCE).toContain(text);
    const STOP = 'the source has deleted the offsets 1 to 2 before they were copied';

    for (const topic of ['orders', 'moved', 'overtaken']) await east.must(`produce ${topic} first`);
    await east.must('consume orders -g billing --from beginning -n 1');
    await released.start();
    await must('mirror create east');
    await untilOutput('consume moved --from beginning -e', 'first');
    await must('mirror promote east --topic moved');
    await must('mirror pause east');
    await east.must('produce overtaken a b c');
    await deleteRecords(east.client, [{ topic: 'overtaken', partition: 0, offset: 3 }]);
    const transaction = await (await east.producer('writer')).transaction();
    await transaction.send({ topic: 'orders', messages: [{ value: 'undecided' }] });
    await must('mirror resume east');
    await untilOutput('consume orders --from beginning --uncommitted -e', 'undecided');
    await untilOutput('mirror status east', STOP);
    await must('mirror pause east');
    await released.stop();

    await transaction.commit();
    await east.must('produce moved forgotten');
    await current.start();
    await untilOutput('mirror status east', 'paused');
    const refused = await run('produce orders local');
    expect(refused.stderr).toContain('read-only copy');
    await must('produce moved local');
    await must('mirror resume east');
    await untilOutput('mirror status east', STOP);
    await untilOutput('mirror status east', 'topic moved: the source has 1 offsets beyond the promoted copy');
    await must('mirror promote east --topic orders');
    expect(await must('consume orders -g billing --committed -n 1')).toBe('undecided\n');
    expect(await must('consume moved --from beginning -e')).toBe('first\nlocal\n');
    expect(await must('consume overtaken --from beginning -e')).toBe('first\n');
  },
  TEST_MS,
);
