/** A record of one type. A null value is a tombstone. */
export interface RecordOf<Type extends string, Key, Value> {
  readonly type: Type;
  readonly key: Key;
  readonly value: Value | null;
}
