import { type ComponentChildren, createContext } from 'preact';
import { useContext } from 'preact/hooks';

/** The services that the frame around all views offers to each of them. */
export interface Frame {
  readonly readOnly: boolean;
  /** The formats that keys and values can be decoded with; the first is the default. */
  readonly formats: readonly string[];
  /** Grows with every action. Views load their data again when it does. */
  readonly revision: number;
  /** Shows a dialog, in place of an open one. */
  open(dialog: ComponentChildren): void;
  close(): void;
  /** Shows a dialog as soon as no other one is open. It stays when the page changes. */
  enqueue(dialog: ComponentChildren): void;
  /** Ends an action: shows the message for a moment, and raises `revision`. */
  done(message: string): void;
}

export const FrameContext = createContext<Frame | undefined>(undefined);

export function useFrame(): Frame {
  return useContext(FrameContext)!;
}
