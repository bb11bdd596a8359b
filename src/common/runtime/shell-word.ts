import { escapeControl } from './escape-control.ts';

/** Quotes `text` as one word of a shell. Control characters need the `$'...'` of bash, zsh and ksh. */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (escapeControl(text) === text) return `'${text.replaceAll("'", "'\\''")}'`;
  const escaped = Array.from(text, character => {
    const isPlain = escapeControl(character) === character && !"'\\!".includes(character);
    return isPlain ? character : Buffer.from(character).toString('hex').replace(/../g, '\\x$&');
  });
  return `$'${escaped.join('')}'`;
}
