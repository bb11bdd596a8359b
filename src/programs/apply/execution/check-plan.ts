import { ToolError } from '../../../common/base/tool-error.ts';
import { OPERATIONS_OF } from '../../../common/client/admin/acl-names.ts';
import { topicsAllowing } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { AclOperationCode, AclResourceType } from '../../../common/security/acl/acl.ts';
import { type NodeContext, readTextFile } from '../../nodes/node-context.ts';
import { allows, type ClusterState } from '../cluster-state.ts';
import type { PasswordSource } from '../desired-state.ts';
import type { FileProblem } from '../file-problem.ts';
import type { Plan } from '../plan/change.ts';
import { type Refusal, STAGES } from './stages.ts';

/** Reads only the passwords that the plan sets, so a run that changes no user needs no secret. */
export function readPasswords(
  context: NodeContext,
  plan: Plan,
): { passwords: Map<string, string>; problems: FileProblem[] } {
  const passwords = new Map<string, string>();
  const problems: FileProblem[] = [];
  for (const { name, operation, place } of plan.changesOf('set-password')) {
    try {
      passwords.set(name, passwordFrom(context, operation.source));
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      problems.push({ place, message: `user ${name} needs a password: ${error.message}` });
    }
  }
  return { passwords, problems };
}

function passwordFrom(context: NodeContext, source: PasswordSource | undefined): string {
  if (source === undefined) throw new ToolError('add password: {env: VARIABLE} or password: {file: PATH}');
  if ('env' in source) {
    const value = context.environment[source.env];
    if (typeof value === 'string' && value !== '') return value;
    throw new ToolError(`the variable ${source.env} is ${value === '' ? 'empty' : 'not set'}`);
  }
  const text = readTextFile(context, source.file).replace(/[\r\n]+$/, '');
  if (text === '' || /[\r\n]/.test(text)) throw new ToolError(`${source.file} must have exactly one line`);
  return text;
}

/** Returns the changes that the cluster would refuse, as far as it can be asked. It changes nothing. */
export async function validatePlan(
  client: ClusterClient,
  plan: Plan,
  { clusterRights }: ClusterState,
): Promise<Refusal[]> {
  const run = { client, passwords: new Map(), validateOnly: true };
  const found = await Promise.all([
    ...STAGES.filter(({ canValidate }) => canValidate).map(stage => stage.send(run, plan.changes)),
    deniedDeletions(client, plan, clusterRights),
  ]);
  const problems = found.flat();
  // The requests for ACLs and users have no `validateOnly`.
  const first = plan.changes.find(({ kind }) => kind === 'acl' || kind === 'user');
  if (first !== undefined && !allows(clusterRights, AclOperationCode.ALTER))
    problems.push({
      place: first.place,
      message: 'changes of ACLs and users need the operation Alter on the cluster',
    });
  return problems;
}

async function deniedDeletions(
  client: ClusterClient,
  plan: Plan,
  clusterRights: number,
): Promise<FileProblem[]> {
  const deletions = plan.changesOf('delete-topic');
  // The operation All on the cluster allows the deletion of any topic.
  const hasAll = OPERATIONS_OF.get(AclResourceType.CLUSTER)!.every(operation =>
    allows(clusterRights, operation),
  );
  if (deletions.length === 0 || hasAll) return [];
  const allowed = await topicsAllowing(client, AclOperationCode.DELETE);
  return deletions
    .filter(({ name }) => !allowed.has(name))
    .map(({ name }) => ({
      place: undefined,
      message: `cannot delete topic ${name}: that needs the operation Delete on it`,
    }));
}
