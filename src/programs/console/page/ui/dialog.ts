import { h } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Problem } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { navigate } from '../state/place.ts';
import { problemOf } from '../state/requests.ts';
import { submitted, type Values, withLabel } from './fields.ts';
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
  /** Only its button closes the dialog, because its content cannot be shown again. */
  readonly isOnlyOnce?: boolean;
  /** When this value changes, the dialog drops the error that it shows. */
  readonly step?: unknown;
  /** Further buttons. */
  readonly buttons?: View;
}

/**
 * For the component of a dialog whose action takes a while. The user may close the dialog meanwhile, and open another
 * one, which the late answer must leave alone.
 */
export function useOwnDialog() {
  const { close, done } = useFrame();
  const isOpen = useRef(true);
  useLayoutEffect(
    () => () => {
      isOpen.current = false;
    },
    [],
  );
  return {
    isOpen: (): boolean => isOpen.current,
    /** Shows the message. If the dialog is still open, closes it and goes to the page `next`. */
    finish(message: string, next?: string, how?: 'replace'): void {
      if (isOpen.current && next !== undefined) navigate(next, how);
      if (isOpen.current) close();
      done(message);
    },
  };
}

/** A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */
export function dialog(props: DialogProps): View {
  return h(Dialog, props);
}

function lateText({ message, unsettled }: Problem): string {
  return unsettled ? `${message} The change may have taken effect.` : message;
}

/** The second half of a double click would press the button that the first half has brought up. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}

function Dialog({ title, body, submit, isOnlyOnce, step, buttons }: DialogProps): View {
  const { close } = useFrame();
  const own = useOwnDialog();
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [isBusy, setBusy] = useState(false);
  // A second submit can come before `isBusy` has its new value.
  const isRunning = useRef(false);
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
    const shown = element.current!;
    // A page cannot cancel a second Escape, so the dialog opens again.
    shown.onclose = isOnlyOnce ? () => shown.showModal() : close;
  });
  useLayoutEffect(() => {
    element.current!.querySelector('[role=alert]')?.scrollIntoView({ block: 'center' });
  }, [problem]);
  useLayoutEffect(() => setProblem(undefined), [step]);

  const run = async (values: Values): Promise<void> => {
    if (isRunning.current || submit === undefined) return;
    isRunning.current = true;
    setBusy(true);
    setProblem(undefined);
    await submit.run(values).catch(error => {
      if (own.isOpen()) setProblem(withLabel(problemOf(error), element.current!));
      else own.finish(`${title}: ${lateText(problemOf(error))}`);
    });
    isRunning.current = false;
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
            disabled=${submit.disabled} onClick=${ignoreSecondClick}>
            ${submit.label}
          </button>`
        }
      </div>
    </form>
  </dialog>`;
}
