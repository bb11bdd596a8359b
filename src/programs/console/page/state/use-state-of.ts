import { useState } from 'preact/hooks';

/** A state that belongs to a subject: as soon as `subject` changes, the value is `initial` again. */
export function useStateOf<Value>(subject: string, initial: Value): [Value, (value: Value) => void] {
  const [state, setState] = useState({ subject, value: initial });
  if (state.subject !== subject) setState({ subject, value: initial });
  return [state.subject === subject ? state.value : initial, value => setState({ subject, value })];
}
