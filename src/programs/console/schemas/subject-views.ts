import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { SchemaRegistry } from '../../decoding/schema-registry.ts';
import { differencesOf, schemaLines, type Version } from '../../decoding/schema-text.ts';
import type { Page, Routes, Subject, SubjectDiff, SubjectRow } from '../api.ts';
import { ProblemError } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { topicsOf } from '../views/inventory.ts';
import { pageOf } from '../views/paging.ts';
import { topicOf } from './subject-rights.ts';
import { type Subjects, subjectsAt } from './subjects.ts';

/** A row takes two requests to a registry. */
const ROWS_AT_ONCE = 10;

export async function subjectPage(
  session: UserSession,
  { topic, ...paging }: Routes['GET /api/subjects']['request'],
): Promise<Page<SubjectRow>> {
  const subjects = await subjectsOf(session);
  const names = (await subjects.names()).filter(name => topic === undefined || topicOf(name) === topic);
  const readable = await session.subjectRights.filter('read', names, name => name);
  const page = pageOf(readable, paging, name => name, { name: name => name });
  const rowOf = async (name: string): Promise<SubjectRow> => {
    const [latest, level] = await Promise.all([subjects.version(name, 'latest'), subjects.levelOf(name)]);
    // An alias may lead to a subject that the user may not read.
    const shown = latest?.subject === name ? latest : undefined;
    return { name, format: shown?.schemaType ?? null, version: shown?.version ?? null, level: level ?? null };
  };
  const rows: SubjectRow[] = [];
  while (page.rows.length > 0)
    rows.push(...(await Promise.all(page.rows.splice(0, ROWS_AT_ONCE).map(rowOf))));
  return { rows, total: page.total };
}

export async function subjectDetails(
  session: UserSession,
  request: Routes['GET /api/subject']['request'],
): Promise<Subject> {
  const subjects = await subjectsOf(session);
  const found = await readableVersion(session, subjects, request.subject, request.version ?? 'latest');
  const { subject, version, id, schemaType, references, schema } = found;
  const [versions, level, topics] = await Promise.all([
    subjects.versionsOf(subject),
    subjects.levelOf(subject),
    topicsOf(session),
  ]);
  const topic = topicOf(subject);
  return {
    name: subject,
    format: schemaType,
    version,
    level: level ?? null,
    id,
    versions: [...versions],
    topic: topics.find(({ name }) => name === topic)?.name ?? null,
    references: [...references],
    text: schemaLines(schemaType, schema).join('\n'),
  };
}

export async function subjectDiff(
  session: UserSession,
  { subject, from, to }: Routes['GET /api/subject-diff']['request'],
): Promise<SubjectDiff> {
  const subjects = await subjectsOf(session);
  const before = await readableVersion(session, subjects, subject, from);
  return { from, to, lines: differencesOf(before, await readableVersion(session, subjects, subject, to)) };
}

/** The right is checked first, so that a denial does not tell whether the subject exists. */
async function readableVersion(
  { subjectRights }: UserSession,
  subjects: Subjects,
  subject: string,
  version: number | 'latest',
): Promise<Version> {
  const check = async (name: string): Promise<void> => {
    if (await subjectRights.allows('read', name)) return;
    throw new ProblemError(
      'denied',
      `Your login may not read the subject ${name}.`,
      subjectRights.needed('read', name),
    );
  };
  await check(subject);
  const found = await subjects.version(subject, version);
  if (found === undefined) {
    const what = version === 'latest' ? `subject ${subject}` : `version ${version} of ${subject}`;
    throw new ProblemError(
      'not-found',
      `The registry has no ${what}.`,
      'It may have been deleted, or the name has a typo.',
    );
  }
  await check(found.subject);
  return found;
}

async function subjectsOf(session: UserSession): Promise<Subjects> {
  const { registry } = session.settings.decoders;
  if (registry instanceof SchemaRegistry) return subjectsAt(registry);
  const found = await session.schemasFinder.find(session);
  if (found !== undefined) return found;
  const { ownFailure } = session.schemasFinder;
  const advice = [
    `The console finds the built-in registry by its topic ${SCHEMAS_TOPIC}.`,
    "With ACLs, your login or that of the console's --command-config needs Read on it.",
    ...(ownFailure === undefined ? [] : [`The console's login has failed: ${ownFailure.message}.`]),
    `Name another registry with --schema-registry, or start the built-in one: ${session.suggest('odradek registry', [])}`,
  ];
  throw new ProblemError('unsupported', 'The console has found no schema registry.', advice.join(' '));
}
