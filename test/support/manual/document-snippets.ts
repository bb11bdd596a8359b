import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parsePropertiesFile } from '../../../src/common/config/properties/properties-file.ts';
import { projectRoot } from '../checkout/project.ts';

/** A fenced block of README.md or docs/. */
export interface Snippet {
  /** `README.md:19`, the line of its first line. */
  readonly place: string;
  readonly language: string;
  readonly text: string;
}

/** All snippets that a reader of the checkout `root` may run: layouts, drawings and output are `text`. */
export function documentSnippets(root = projectRoot): Snippet[] {
  const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' });
  // The other pages use the topics that the page on the commands creates.
  const first = ['README.md', 'docs/reference/COMMANDS.md'];
  const others = pages.filter(name => name.endsWith('.md')).map(name => `docs/${name}`);
  const files = [...new Set([...first, ...others.sort()])];
  return files
    .flatMap(file => {
      const content = readFileSync(join(root, file), 'utf8');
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

/** The text of the snippet that holds `part`; there must be one. A leading `^` stands for the start of the snippet. */
export function snippetWith(part: string): string {
  return findSnippet(part).text;
}

export function findSnippet(part: string): Snippet {
  const found = documentSnippets().filter(({ text }) => `^${text}`.includes(part));
  if (found.length !== 1) throw new Error(`${found.length} snippets hold '${part}'`);
  return found[0]!;
}

/** All snippets of a page in one language; there must be some. */
export function snippetsOf(page: string, language: string): Snippet[] {
  const found = documentSnippets().filter(
    each => each.place.startsWith(`${page}:`) && each.language === language,
  );
  if (found.length === 0) throw new Error(`${page} has no snippet in ${language}`);
  return found;
}

/** The snippets that the files of test/ take with `snippetWith` or `snippetsOf`. Only literal arguments count. */
export function snippetsTakenByName(): Snippet[] {
  const folder = join(projectRoot, 'test');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.ts'),
  );
  return files.flatMap(file => {
    const code = readFileSync(join(folder, file), 'utf8').replace(/^\s*(\/\/|\/?\*).*$/gm, '');
    const parts = code.matchAll(/\bsnippetWith\(\s*'([^']*)',?\s*\)/g);
    const pages = code.matchAll(/\bsnippetsOf\(\s*'([^']*)',\s*'([^']*)',?\s*\)/g);
    return [
      ...Array.from(parts, ([, part]) => findSnippet(part!.replaceAll('\\n', '\n'))),
      ...[...pages].flatMap(([, page, language]) => snippetsOf(page!, language!)),
    ];
  });
}

/** The keys and values of a snippet in the language `properties`. */
export function propertiesOf(text: string): Record<string, string> {
  const { entries } = parsePropertiesFile('snippet', Buffer.from(text));
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

/** `text` for a broker of the test: no snippet may reach what listens at the default port of this machine. */
export function atBroker(text: string, address: string): string {
  return text.replaceAll('localhost:9092', address);
}
