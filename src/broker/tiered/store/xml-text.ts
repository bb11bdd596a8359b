/* Reads the flat XML of S3 and STS. Tag names come from the code, never from an answer. */

const ENTITIES: ReadonlyMap<string, string> = new Map([
  ['amp', '&'],
  ['lt', '<'],
  ['gt', '>'],
  ['quot', '"'],
  ['apos', "'"],
]);

/** The XML inside each element `<tag>`, which must have no attributes. */
export function elementsOf(xml: string, tag: string): string[] {
  const found: string[] = [];
  for (let start = xml.indexOf(`<${tag}>`); start >= 0;) {
    const end = xml.indexOf(`</${tag}>`, start);
    if (end < 0) break;
    found.push(xml.slice(start + tag.length + 2, end));
    start = xml.indexOf(`<${tag}>`, end);
  }
  return found;
}

/** The text of the first element `<tag>`. */
export function textOf(xml: string, tag: string): string | undefined {
  return elementsOf(xml, tag)[0]?.replace(
    /&(#x[\da-f]{1,5}|#\d{1,6}|[a-z]{2,4});/gi,
    (whole, name: string) => {
      if (!name.startsWith('#')) return ENTITIES.get(name) ?? whole;
      return String.fromCodePoint(Number(`0${name.slice(1)}`));
    },
  );
}

export function escapeXml(text: string): string {
  return text.replace(/[&<>\r\n]/g, character => `&#${character.charCodeAt(0)};`);
}
