/* The entry of the console's page. bin/build/bundle.mjs joins it with all that it imports. */
import { h, render } from 'preact';
import { Gate } from './shell/gate.ts';
import { applyTheme } from './shell/theme.ts';
import { applyZone } from './state/time-zone.ts';

applyTheme();
applyZone();
render(h(Gate, {}), document.getElementById('app')!);
