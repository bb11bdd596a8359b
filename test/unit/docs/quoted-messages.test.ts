import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../support/checkout/project.ts';

/** Quotations of other programs: Node, OpenSSL, Kafka's clients, Kubernetes and GitHub. */
const FOREIGN = [
  'Lazy deopt after a fast API call',
  'JavaScript heap out of memory',
  "Hostname/IP does not match certificate's altnames",
  'unsupported protocol',
  'no shared cipher',
  'Message timed out',
  'SSL handshake failed',
  'Cluster authorization failed',
  'Report a vulnerability',
];

function textsIn(folder: string, ending: string): string[] {
  return readdirSync(join(projectRoot, folder), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith(ending))
    .map(path => readFileSync(join(projectRoot, folder, path), 'utf8'));
}

/** The sources without their comment lines. Strings that continue on the next line are joined. */
function sourceText(): string {
  return textsIn('src', '.ts')
    .join('\n')
    .replace(/^ *(\/\/|\/\*|\*).*$/gm, '')
    .replace(/['"`] \+\s+['"`]/g, '');
}

/** The manual quotes a message in italics. One or two words in italics are a term. */
function inItalics(page: string): string[] {
  const prose = page.replace(/```[\s\S]*?```|`[^`]*`/g, '`');
  return [...prose.matchAll(/(?<![*\w])\*([^*\s][^*]*)\*(?!\*)/g)]
    .map(([, text]) => text!.split(/\s+/))
    .filter(words => words.length > 2)
    .map(words => words.join(' '));
}

/** The first column of the tables of messages. */
function inTables(page: string): string[] {
  return [...page.matchAll(/^\| (?:message|line in the log) \|.*\n.*\n((?:\|.*\n)+)/gm)]
    .flatMap(([, rows]) => rows!.trim().split('\n'))
    .flatMap(row => row.split('|')[1]!.split('`, `'))
    .map(text => text.replaceAll('`', '').trim());
}

const quotations = ['docs/operators', 'docs/applications']
  .flatMap(folder => textsIn(folder, '.md'))
  .flatMap(page => [...inItalics(page), ...inTables(page)]);

test('the sources have each log line and message that the manual quotes', () => {
  const sources = sourceText();
  expect(quotations.filter(text => !FOREIGN.includes(text) && !sources.includes(text))).toEqual([]);
});

test('the manual has each quotation that is listed as foreign', () => {
  expect(FOREIGN.filter(text => !quotations.includes(text))).toEqual([]);
});
