import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from './project.ts';

/** A fenced block of README.md or docs/. */
export interface Snippet {
  /** `README.md:19`, the line of its first line. */
  readonly place: string;
  readonly language: string;
  readonly text: string;
}

/** All snippets that a reader may run: layouts, drawings and output are `text`. */
export function documentSnippets(): Snippet[] {
  const pages = readdirSync(join(projectRoot, 'docs'), { recursive: true, encoding: 'utf8' });
  // The other pages use the topics that the page on the commands creates.
  const first = ['README.md', 'docs/reference/COMMANDS.md'];
  const others = pages.filter(name => name.endsWith('.md')).map(name => `docs/${name}`);
  const files = [...new Set([...first, ...others.sort()])];
  return files
    .flatMap(file => {
      const content = readFileSync(join(projectRoot, file), 'utf8');
      return [...content.matchAll(/^```([a-z]+)\n([\s\S]*?)^```$/gm)].map(
        ({ index, 1: language, 2: text }) => ({
          place: `${file}:${content.slice(0, index).split('\n').length + 1}`,
          language: language!,
          text: text!,
        }),
      );
    })
    .filter(({ language }) => language !== 'text');
}

/** The snippet that holds `part`; there must be one. */
export function snippetWith(part: string): string {
  const found = documentSnippets().filter(({ text }) => text.includes(part));
  if (found.length !== 1) throw new Error(`${found.length} snippets hold '${part}'`);
  return found[0]!.text;
}

/** `text` for a broker of the test: no snippet may reach what listens at the default port of this machine. */
export function atBroker(text: string, address: string): string {
  return text.replaceAll('localhost:9092', address);
}
