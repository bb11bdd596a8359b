import { structuredPatch } from 'diff';
import type { SchemaVersion } from '../../common/schemas/topic/topic-records.ts';

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\]:,]|[^\s{}[\]:,"]+|"/g;
const INDENT_MAX = 40;
/** Texts with more differences than this are shown whole. */
const EDITS_MAX = 2_000;

/** One version of a subject, as it is shown. */
export type Version = Omit<SchemaVersion, 'metadata' | 'ruleSet' | 'deleted' | 'otherFields'>;

export function referenceLines({ references }: Version): string[] {
  return references.map(({ name, subject, version }) => `Reference: ${name}=${subject}@${version}`);
}

/** The {@link differences} of the references and the texts of two versions. */
export function differencesOf(from: Version, to: Version): string[] {
  const linesOf = (each: Version): string[] => [
    ...referenceLines(each),
    ...schemaLines(each.schemaType, each.schema),
  ];
  return differences(linesOf(from), linesOf(to));
}

/** The lines of a schema for people. Avro and JSON Schema are stored on one line, and get one for each member. */
export function schemaLines(schemaType: string, text: string): string[] {
  if (schemaType === 'PROTOBUF') return text.trimEnd().split(/\r?\n/);
  const lines = [''];
  let depth = 0;
  const breakLine = (): number => lines.push('  '.repeat(Math.max(0, Math.min(depth, INDENT_MAX))));
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === '}' || token === ']') {
      depth--;
      breakLine();
    }
    lines[lines.length - 1] += token === ':' ? ': ' : token;
    if (token === '{' || token === '[') depth++;
    if (token === '{' || token === '[' || token === ',') breakLine();
  }
  return lines;
}

/** The lines of a unified diff, without its two headers. Empty if there is no difference. */
function differences(before: readonly string[], after: readonly string[]): string[] {
  const [old, next] = [before, after].map(lines => `${lines.join('\n')}\n`);
  const patch = structuredPatch('', '', old!, next!, '', '', { context: 3, maxEditLength: EDITS_MAX });
  if (patch === undefined) return [...before.map(line => `-${line}`), ...after.map(line => `+${line}`)];
  return patch.hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
    `@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`,
    ...lines,
  ]);
}
