// Carries OpenTelemetry's context from a caller to the steps, activities and children of its run.
//
// It uses the objects that `@opentelemetry/api` registers for all its copies, so this package does
// not depend on it. The header is that of Temporal's SDKs.

import type { Header } from './wire/messages.js';
import { jsonPayload, unpack } from './wire/payloads.js';

const FIELD = '_tracer-data';
const API = Symbol.for('opentelemetry.js.api.1');

type Carrier = Record<string, string>;

interface Api {
  context?: { active(): unknown; with<T>(context: unknown, code: () => T): T };
  propagation?: {
    inject(context: unknown, carrier: Carrier, setter: typeof ACCESS): void;
    extract(context: unknown, carrier: Carrier, getter: typeof ACCESS): unknown;
  };
}

const ACCESS = {
  keys: (carrier: Carrier) => Object.keys(carrier),
  get: (carrier: Carrier, key: string) => carrier[key],
  set: (carrier: Carrier, key: string, value: string) => void (carrier[key] = value),
};

/** Runs code in a context. */
export type Tracer = <T>(code: () => T) => T;

const registered = (): Api => (globalThis as { [API]?: Api })[API] ?? {};

/** A header with the active context, if there is one. */
export function traceHeader(): Header | undefined {
  const { context, propagation } = registered();
  if (!context || !propagation) return undefined;
  const carrier: Carrier = {};
  propagation.inject(context.active(), carrier, ACCESS);
  return Object.keys(carrier).length > 0
    ? { fields: { [FIELD]: jsonPayload(carrier) } }
    : undefined;
}

export function tracerOf(header?: Header): Tracer {
  const { context, propagation } = registered();
  const carrier = context && propagation && carrierIn(header);
  if (!carrier) return (code) => code();
  const extracted = propagation.extract(context.active(), carrier, ACCESS);
  return (code) => context.with(extracted, code);
}

/** A header that cannot be read costs only the trace. */
function carrierIn(header?: Header): Carrier | undefined {
  const payload = header?.fields?.[FIELD];
  try {
    return payload && (unpack([payload], 'the context of a trace')[0] as Carrier);
  } catch {
    return undefined;
  }
}
