import type { Change, Done, Preview } from '../api.ts';
import { ProblemError } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { planGroupDeletion, planOffsetReset } from './group-changes.ts';
import type { Plan } from './plan.ts';
import { planServiceRights } from './service-rights.ts';
import { planTopicChange, planTopicDeletion, planTopicEmptying } from './topic-changes.ts';

const PREVIEW_MS = 10 * 60_000;
const SHOWN_CHANGES_MAX = 1_000;

/** The plan stays in the session, so a request to apply it cannot name anything that the preview has not shown. */
export async function previewChange(session: UserSession, change: Change): Promise<Preview> {
  const { apply, changes, ...shown } = await planOf(session, change);
  const preview = session.settings.runtime.random.bytes(16).toString('base64url');
  const run = async (): Promise<Done> => {
    const done = await apply();
    return { ...(typeof done === 'string' ? { message: done } : done), command: shown.command };
  };
  session.previews.set(preview, run, PREVIEW_MS);
  return { ...shown, preview, changes: changes.slice(0, SHOWN_CHANGES_MAX), changeCount: changes.length };
}

export async function applyPreview(
  { previews }: UserSession,
  { preview }: { preview: string },
): Promise<Done> {
  const apply = previews.get(preview);
  if (apply === undefined) {
    throw new ProblemError(
      'stale-preview',
      'The preview has been used, or is too old.',
      'Look at a new preview.',
    );
  }
  previews.delete(preview);
  return await apply();
}

function planOf(session: UserSession, change: Change): Promise<Plan> {
  switch (change.action) {
    case 'give-rights':
      return planServiceRights(session, change);
    case 'delete-topic':
      return planTopicDeletion(session, change.topic);
    case 'empty-topic':
      return planTopicEmptying(session, change.topic);
    case 'alter-topic':
      return planTopicChange(session, change);
    case 'reset-offsets':
      return planOffsetReset(session, change);
    case 'delete-group':
      return planGroupDeletion(session, change.group);
  }
}
