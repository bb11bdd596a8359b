import { resolve } from 'node:path';
import { formatTime } from '../../../../common/base/text/time-text.ts';
import { NodeAdministration } from '../../../../common/runtime/node/platform/node-administration.ts';
import type { Disk, DiskFile } from '../../../../common/runtime/runtime.ts';
import { type ChosenCluster, chooseCluster } from '../../frame/cluster-choice.ts';
import { command } from '../../frame/command.ts';
import { heading, printJson, printLines } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { clusterAddress, READ_OPTIONS } from '../../frame/with-cluster.ts';

const TIMEOUT_MAX_S = 3_600;

export const supportBundleCommand = command({
  usage: 'support-bundle',
  summary: 'write an archive for a bug report, without records or secrets',
  options: {
    'bootstrap-server': {
      alias: 'b',
      type: 'string',
      requiresArg: true,
      describe: READ_OPTIONS['bootstrap-server'].describe,
      defaultDescription: "this machine's broker, or the current context",
    },
    'command-config': READ_OPTIONS['command-config'],
    context: READ_OPTIONS.context,
    config: {
      alias: 'c',
      type: 'string',
      requiresArg: true,
      describe: "The configuration file of this machine's node",
      defaultDescription: 'that of the service',
    },
    log: {
      type: 'string',
      requiresArg: true,
      describe: "The file with the output of this machine's node",
      defaultDescription: 'the journal of the service, or the server.out of kafka-server-start.sh -daemon',
    },
    output: {
      alias: 'o',
      type: 'string',
      requiresArg: true,
      describe: 'The archive, which must not exist',
      defaultDescription: 'odradek-support-TIME.tar.gz',
    },
    timeout: { type: 'number', default: 45, describe: 'Seconds after which missing answers are left out' },
    json: READ_OPTIONS.json,
  },
  async run(context, { config, log, output, timeout, json, ...options }) {
    if (!(timeout > 0 && timeout <= TIMEOUT_MAX_S))
      throw new ToolError(`--timeout: it must be a number of seconds above 0, and ${TIMEOUT_MAX_S} at most`);
    const { disk, clock } = context.runtime;
    const folder = `odradek-support-${formatTime(clock.wallMs()).replace(/[:-]|\.\d+/g, '')}`;
    const path = resolve(context.workingDirectory, output ?? `${folder}.tar.gz`);
    if (disk.statSync(path) !== undefined)
      throw new ToolError(`${path} exists: name another file with --output`);
    if (!json) context.print(`Collecting for at most ${timeout} s`);

    const { collectBundle } = await import('../../../support/collect-bundle.ts');
    // A warning about the client's settings would quote a stray line, which may be a part of a secret.
    const quiet = { ...context, complain: () => {} };
    const clientOf = (cluster: ChosenCluster) => clusterAddress(quiet, cluster);
    const chosen = () => chooseCluster(context, options);
    const { bootstrapServer, commandConfig } = options.context === undefined ? options : chosen();
    const sources = {
      bootstrapServer,
      commandConfig,
      chosen,
      config,
      log,
      clientOf,
      admin: new NodeAdministration(),
    };
    const bundle = await collectBundle(context, sources, timeout * 1000);
    const { archive, files, missing } = await bundle.pack(folder);
    writeArchive(disk, path, archive);

    if (json) {
      printJson(context, { path, files, missing });
      return 0;
    }
    printLines(context, [heading(context, `Wrote ${path}`), ...files.map(file => `  ${file}`)]);
    if (missing.length > 0) {
      const lines = missing.map(({ part, reason }) => `  ${part}: ${reason}`);
      printLines(context, ['', heading(context, 'Not in the archive'), ...lines]);
    }
    printLines(context, [
      '',
      'Records and secrets are left out. The archive names hosts, topics, groups and users: read it before you publish it.',
    ]);
    return 0;
  },
});

/** Only its owner may read the archive, because the log and the settings in it may be closed to other users. */
function writeArchive(disk: Disk, path: string, archive: Buffer): void {
  let file: DiskFile | undefined;
  try {
    file = disk.openSync(path, 'create-private');
    file.writeSync([archive], 0);
  } catch (error) {
    if (file !== undefined) disk.removeFileSync(path);
    throw new ToolError(
      `cannot write the archive: ${(error as Error).message}. Name another place with --output`,
    );
  } finally {
    file?.closeSync();
  }
}
