import { expect, test } from 'vitest';
import type { MigrationSurvey } from '../../../../../src/programs/diagnosis/migration/migration-survey.ts';
import {
  type CheckedFile,
  fileFindings,
} from '../../../../../src/programs/diagnosis/migration/file-findings.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';

test.each(['zürich-東 ', 'città', 'prod '])('the advice for the cluster id %j removes the blocker', id => {
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/data');
  const config = { nodeId: 1, metadataLogDir: '/data', logDirs: ['/data'] };
  const report = { config, problems: [], warnings: [], unchecked: [] } as unknown as CheckedFile;
  const ofApacheKafka = { clusterId: Buffer.from(id).toString('latin1') } as MigrationSurvey;
  const findingWith = (line: string) => {
    disk.replaceFileSync('/data/meta.properties', Buffer.from(`version=1\nnode.id=1\n${line}\n`));
    return fileFindings(disk, report, ofApacheKafka).at(-1)!;
  };
  const { result, advice } = findingWith(`cluster.id=${id}`);
  expect(result).toBe('blocker');
  expect(findingWith(/cluster\.id=.*/.exec(advice!)![0]).result).toBe('ok');
});
