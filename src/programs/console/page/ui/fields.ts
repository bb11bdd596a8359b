/* The controls of forms and toolbars. A field keeps its own value: a form reads all of them when it is submitted. */
import { h } from 'preact';
import { useId } from 'preact/hooks';
import type { Problem } from '../../api.ts';
import { changeQuery, parameter } from '../state/place.ts';
import { badInput } from '../state/requests.ts';
import { html, type View } from './html.ts';
import { icon } from './icon.ts';

export type Choices = readonly (readonly [value: string, label: string])[];

interface FieldProps {
  readonly name: string;
  readonly label: string;
  readonly hint?: View;
  readonly initial?: string | number | undefined;
  /** Makes the field a list to choose from. */
  readonly choices?: Choices;
  /** Makes the field a text area of so many lines. */
  readonly rows?: number;
  /** The field of the API that gets the value, if that has another name. */
  readonly apiName?: string;
  /** Further attributes of the control. */
  readonly input?: Record<string, unknown>;
}

/** The attributes of a field for an offset or another number that a double may not hold. */
export const DIGITS = { inputmode: 'numeric', pattern: '\\d+', title: 'A whole number' };

export const TIME = { type: 'datetime-local', step: 1 };

/** The attributes of a field for a list of partitions, which {@link numberList} reads. */
export const PARTITIONS = {
  pattern: ' *\\d+([, ]+\\d+)* *',
  placeholder: 'All, or such as 0, 2',
  title: 'Numbers with commas between them',
};

export function numberList(text: string): number[] {
  return text.trim().split(/[, ]+/).map(Number);
}

export function field(props: FieldProps): View {
  return h(Field, { ...props, key: props.name });
}

function Field({ name, label, hint, initial, choices, rows, apiName, input }: FieldProps): View {
  const id = useId();
  const common = {
    id,
    name,
    'data-api-name': apiName ?? name,
    'aria-describedby': hint ? `${id}-hint` : undefined,
  };
  const typed = { ...common, defaultValue: initial ?? '', autocomplete: 'off', spellcheck: false, ...input };
  let control = html`<input ...${typed} />`;
  if (rows !== undefined) control = html`<textarea rows=${rows} ...${typed} />`;
  if (choices !== undefined)
    control = html`<select ...${common} ...${input}>${options(choices, initial)}</select>`;
  return html`<div class="field">
    <label for=${id}>${label}</label>${control}${hint && html`<small id="${id}-hint">${hint}</small>`}
  </div>`;
}

function options(choices: Choices, chosen: string | number | undefined): View {
  return choices.map(
    ([value, label]) => html`<option value=${value} defaultSelected=${value === chosen}>${label}</option>`,
  );
}

export function checkbox(name: string, label: string, initial = false): View {
  return html`<label class="check"><input type="checkbox" name=${name} defaultChecked=${initial} />${label}</label>`;
}

/** The values of a form by the names of its fields. Empty fields and boxes without a tick are missing. */
export type Values = Readonly<Record<string, string>>;

export function valuesOf(form: HTMLFormElement): Values {
  return Object.fromEntries([...new FormData(form)].filter(([, value]) => value !== '')) as Values;
}

/** Puts the label of a field of `form` in place of the API's path, with which the server begins its message. */
export function withLabel(problem: Problem, form: Element): Problem {
  const { field: path, message } = problem;
  const controls = [...form.querySelectorAll<HTMLInputElement>('[data-api-name]')];
  const [control] = (path?.split(/\W+/) ?? []).flatMap(name =>
    controls.filter(({ dataset }) => dataset['apiName'] === name),
  );
  if (control === undefined) return problem;
  return { ...problem, message: `“${control.labels![0]!.textContent}”${message.slice(path!.length)}` };
}

/** A handler for `onSubmit` that keeps the browser from sending the form. */
export function submitted(handle: (values: Values) => void): (event: Event) => void {
  return event => {
    event.preventDefault();
    handle(valuesOf(event.currentTarget as HTMLFormElement));
  };
}

/** Reads lines of the form `name=value`. `what` names the field in the error for any other line. */
export function assignments(text: string | undefined, what: string): { name: string; value: string }[] {
  const lines = (text ?? '').split(/\r?\n/).filter(line => line.trim() !== '');
  return lines.map(line => {
    const at = line.indexOf('=');
    if (at < 1) throw badInput(`${what}: write each line as name=value. This line is not: ${line}`);
    return { name: line.slice(0, at).trim(), value: line.slice(at + 1) };
  });
}

export function picker(
  label: string,
  value: string,
  choices: Choices,
  onChange: (value: string) => void,
): View {
  return html`<select aria-label=${label} title=${label} value=${value}
    onChange=${(event: Event) => onChange((event.target as HTMLSelectElement).value)}>
    ${options(choices, value)}
  </select>`;
}

/** A list of a toolbar that sets one parameter of the URL. */
export function queryPicker(name: string, label: string, choices: Choices): View {
  return picker(label, parameter(name) ?? '', choices, value =>
    changeQuery({ [name]: value, skip: undefined }),
  );
}

/** A box of a toolbar that sets one parameter of the URL. */
export function querySwitch(name: string, label: string): View {
  const isOn = parameter(name) !== undefined;
  return html`<label class="check"><input type="checkbox" checked=${isOn}
    onChange=${() => changeQuery({ [name]: !isOn, skip: undefined })} />${label}</label>`;
}

/** The field that the key `/` jumps to. */
export function searchBox(label: string, input: Record<string, unknown>): View {
  return html`<div class="filter">
    ${icon('search')}
    <input type="search" data-find aria-label=${label} placeholder=${label} autocomplete="off" ...${input} />
  </div>`;
}

/** A search box for the parameter `filter`. */
export function filterBox(label: string): View {
  const onInput = (event: Event): void =>
    changeQuery({ filter: (event.target as HTMLInputElement).value, skip: undefined }, 'replace');
  return searchBox(label, { value: parameter('filter') ?? '', onInput });
}
