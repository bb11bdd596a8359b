import { join, resolve } from 'node:path';
import { durationText } from '../../../../common/base/text/time-text.ts';
import { backupNameOf } from '../../../restore/rehearsal/live-backup.ts';
import { compareWithLive, hasExpired } from '../../../restore/rehearsal/live-comparison.ts';
import { NodeDirectories } from '../../../restore/directories/new-nodes.ts';
import { type Restored, restoreCluster } from '../../../restore/restore-cluster.ts';
import { hasLosses, reportOf } from '../../../restore/restore-report.ts';
import { type BackupStore, readSource } from '../../../restore/source/restore-source.ts';
import { verifySegments } from '../../../restore/rehearsal/segment-verification.ts';
import { STALE_MS } from '../../../restore/cut/sound-cut.ts';
import { readRestoredNode, type TrialReads } from '../../../restore/rehearsal/trial-reads.ts';
import { makeTemporaryDirectory } from '../../../../common/runtime/node/disk/temporary-directory.ts';
import { isSystemError } from '../../../../common/runtime/system-error.ts';
import { printJson } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import {
  printComparison,
  printReport,
  printTrial,
  printVerification,
  restoreProgress,
  verificationProgress,
} from './restore-output.ts';

export interface RehearsalArguments extends AdminArguments {
  readonly from: string | undefined;
  readonly verify: boolean;
  readonly start: boolean;
  readonly json: boolean;
}

/** The one node that gets all partitions. */
const NODE = { nodeId: 0, isBroker: true, rack: null, host: '', addresses: '', voterEndpoints: undefined };

/** `odradek cluster restore --rehearse`. Resolves to the exit code. */
export async function rehearse(
  context: ToolContext,
  store: BackupStore,
  args: RehearsalArguments,
  untilMs: number | undefined,
): Promise<number> {
  const { disk, clock, random } = context.runtime;
  const temporary = resolve(context.workingDirectory, context.environment.TMPDIR || '/tmp');
  if (disk.statSync(temporary)?.isDirectory !== true)
    throw new ToolError(
      `${temporary}: there is no such directory. Set TMPDIR to one with room for the backup`,
    );
  return await withCluster(context, args, async client => {
    const from = args.from ?? (await backupNameOf(client));
    const startedMs = clock.wallMs();
    const source = await readSource(store, { from, untilMs, skipsDamaged: true });
    const place = makeTemporaryDirectory(join(temporary, 'odradek-rehearsal-'));
    const directories = new NodeDirectories(disk, { ...NODE, logDirs: [place], metadataLogDir: place });
    try {
      const restored = await restoreCluster(disk, source, {
        nodes: [directories.node],
        local: [directories],
        takesOver: false,
        skipsDamaged: true,
        onProgress: restoreProgress(context),
      });
      const tookMs = clock.wallMs() - startedMs;
      const live = await compareWithLive(client, restored, waitMs =>
        context.complain(
          `Waiting for up to ${durationText(waitMs)} until the backup has the newest partitions`,
        ),
      );
      const trial = args.start ? await tryNode(context, store, directories, restored) : undefined;
      const verification = await verifySegments(source, restored.plans, {
        isFull: args.verify,
        random,
        hasExpired: async segment => untilMs === undefined && (await hasExpired(client, segment)),
        onProgress: verificationProgress(context),
      });
      const report = reportOf(restored);
      const ageMs = Math.max(0, startedMs - restored.oldestMs);
      const isOld = untilMs === undefined && ageMs > STALE_MS;
      const isGood = !hasLosses(report) && !isOld && live.differences.length === 0 && !trial?.problems.length;
      if (args.json) printJson(context, { ...report, verification, live, trial, ageMs, tookMs, isGood });
      else {
        printReport(context, report);
        printVerification(context, verification);
        printComparison(context, live);
        if (trial !== undefined) printTrial(context, trial);
        context.print(
          `The backup was ${durationText(ageMs)} old${isOld ? ', which is too old' : ''}. The restore took ${durationText(tookMs)}.`,
        );
        context.print(isGood ? 'The rehearsal has passed.' : 'The rehearsal has failed.');
      }
      return isGood ? 0 : 1;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      throw new ToolError(
        `${(error as Error).message}\nThe rehearsal needs room for one copy of the backup: set TMPDIR to such a place`,
      );
    } finally {
      await disk.removeTree(place);
    }
  });
}

async function tryNode(
  context: ToolContext,
  store: BackupStore,
  directories: NodeDirectories,
  restored: Restored,
): Promise<TrialReads> {
  // Other restores need not load the server.
  const { withTrialNode } = await import('../../../restore/rehearsal/trial-node.ts');
  directories.finish();
  try {
    return await withTrialNode(context, store, directories.node, client =>
      readRestoredNode(client, restored),
    );
  } catch (error) {
    return { readPartitions: 0, groups: 0, problems: [`the node has failed: ${(error as Error).message}`] };
  }
}
