import { h } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Problem } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { problemOf } from '../state/requests.ts';
import { submitted, type Values } from './fields.ts';
import { html, type View } from './html.ts';
import { button } from './parts.ts';
import { failure } from './states.ts';

/** The main button of a dialog. If `run` fails, the dialog stays open and shows the error. */
export interface Submit {
  readonly label: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  run(values: Values): Promise<void>;
}

interface DialogProps {
  readonly title: string;
  readonly body: View;
  /** Without it, the dialog only shows something, and a click beside it closes it. */
  readonly submit?: Submit | undefined;
  /** A click beside the dialog leaves it open, because its content cannot be shown again. */
  readonly isOnlyOnce?: boolean;
  /** Further buttons. */
  readonly buttons?: View;
}

/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */
export function dialog(props: DialogProps): View {
  return h(Dialog, props);
}

function Dialog({ title, body, submit, isOnlyOnce, buttons }: DialogProps): View {
  const { close } = useFrame();
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<Problem>();

  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    const shown = element.current!;
    shown.showModal();
    return () => {
      shown.onclose = null;
      shown.close();
      opener?.focus();
    };
  }, []);
  useLayoutEffect(() => {
    element.current!.onclose = close;
  });
  useLayoutEffect(() => {
    element.current!.querySelector('[role=alert]')?.scrollIntoView({ block: 'center' });
  }, [problem]);

  const run = async (values: Values): Promise<void> => {
    if (isBusy || submit === undefined) return;
    setBusy(true);
    setProblem(undefined);
    await submit.run(values).catch(error => setProblem(problemOf(error)));
    setBusy(false);
  };
  const onClick = (event: Event): void => {
    if (event.target === element.current && submit === undefined && !isOnlyOnce) close();
  };
  return html`<dialog ref=${element} aria-labelledby=${id} onClick=${onClick}>
    <form onSubmit=${submitted(run)}>
      <h2 id=${id}>${title}</h2>
      <div class="dialog-body stack">${body}${problem && failure(problem)}</div>
      <div class="dialog-foot row">
        ${button(submit === undefined ? 'Close' : 'Cancel', close)}${buttons}
        ${
          submit &&
          html`<button class="button ${submit.danger ? 'danger' : 'primary'}" aria-disabled=${isBusy}
            disabled=${submit.disabled}>
            ${submit.label}
          </button>`
        }
      </div>
    </form>
  </dialog>`;
}
