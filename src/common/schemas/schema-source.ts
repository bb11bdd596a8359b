/** The text of a schema, and the name of its file or reference. */
export interface SchemaSource {
  readonly name: string;
  readonly text: string;
}

export function charactersOf(sources: readonly SchemaSource[]): number {
  return sources.reduce((sum, { text }) => sum + text.length, 0);
}
