import type { Change, Done, Preview } from '../api.ts';
import { ProblemError } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { planAclRemoval } from './acl-removal.ts';
import type { Attempt } from './attempt.ts';
import { CHANGE_MS } from './change-memory.ts';
import { planGroupDeletion, planOffsetReset, planRecordSkip } from './group-changes.ts';
import type { Plan } from './plan.ts';
import { planQuotaRemoval } from './quota-removal.ts';
import { planServiceRights } from './service-rights.ts';
import { planTopicChange, planTopicDeletion, planTopicEmptying } from './topic-changes.ts';
import { planNewPassword, planUserDeletion } from './user-changes.ts';

/** The plan stays in the session, so a request to apply it cannot name anything that the preview has not shown. */
export async function previewChange(session: UserSession, change: Change): Promise<Preview> {
  const { apply, ...shown } = await planOf(session, change);
  const preview = session.changes.issueId();
  const run = async (attempt: Attempt): Promise<Done> => {
    const done = await apply(attempt);
    session.previews.delete(preview);
    return { ...(typeof done === 'string' ? { message: done } : done), command: shown.command };
  };
  session.previews.set(preview, run, CHANGE_MS);
  return { ...shown, preview };
}

export function applyPreview(
  { changes, previews }: UserSession,
  request: { preview: string },
): Promise<Done> {
  return changes.once(request.preview, request, async attempt => {
    const apply = previews.get(request.preview);
    if (apply === undefined) {
      throw new ProblemError(
        'stale-preview',
        'The preview is too old. Nothing has been done.',
        'Look at a new preview.',
      );
    }
    return await apply(attempt);
  });
}

function planOf(session: UserSession, change: Change): Promise<Plan> {
  switch (change.action) {
    case 'give-rights':
      return planServiceRights(session, change);
    case 'remove-acls':
      return planAclRemoval(session, change);
    case 'remove-quotas':
      return planQuotaRemoval(session, change);
    case 'delete-user':
      return planUserDeletion(session, change);
    case 'set-password':
      return planNewPassword(session, change.user);
    case 'delete-topic':
      return planTopicDeletion(session, change.topic);
    case 'empty-topic':
      return planTopicEmptying(session, change.topic);
    case 'alter-topic':
      return planTopicChange(session, change);
    case 'reset-offsets':
      return planOffsetReset(session, change);
    case 'skip-record':
      return planRecordSkip(session, change);
    case 'delete-group':
      return planGroupDeletion(session, change.group);
  }
}
