import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { alterScramCredentials } from '../../../../common/client/admin/scram-users.ts';
import { clusterFormatArguments, FORMAT_ARGUMENTS_FILE } from '../../../nodes/format/format-arguments.ts';
import { parseScramUser } from '../../../nodes/format/scram-argument.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { checkFinished } from '../../../nodes/security/secured-files.ts';

/** Creates the users of `format.args` in a running cluster. A new cluster gets them with its storage. */
export async function createUsers(
  context: ToolContext,
  client: ClusterClient,
  directory: string,
): Promise<void> {
  checkFinished(context, directory);
  const given = clusterFormatArguments(context, directory);
  if (given === undefined || given.scram.length === 0) {
    throw new ToolError(
      `${directory}: there are no users in ${FORMAT_ARGUMENTS_FILE}; odradek security init makes it`,
    );
  }
  const users = given.scram.map(text => parseScramUser(text, size => context.runtime.random.bytes(size)));
  await alterScramCredentials(
    client,
    users.map(({ mechanism, ...user }) => ({ ...user, mechanism: mechanism.type })),
  );
  for (const { name, mechanism } of users)
    context.print(`Created the user ${name}, who logs in by ${mechanism.name}`);
}
