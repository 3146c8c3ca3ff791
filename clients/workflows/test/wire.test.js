// messages.ts against the official definitions. The SDK's messages do not list their fields, so
// each test lets the official library write a message with every field, and looks what the SDK has
// read.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import proto from '@temporalio/proto';
import { toRefusal } from '../dist/transport/grpc.js';
import { CommandType, history } from '../dist/wire/messages.js';
import { STEADFAST_SERVICE, denial, rpcs } from '../dist/wire/rpcs.js';

const { api } = proto.temporal;
const TIMES = ['.google.protobuf.Duration', '.google.protobuf.Timestamp'];
const PAYLOADS = '.temporal.api.common.v1.Payloads';
const readText = (path) => readFileSync(new URL(path, import.meta.url), 'utf8');
const SOURCE = readText('../src/wire/messages.ts') + readText('../src/wire/rpcs.ts');
const OWN_MESSAGES = ['stream', 'log', 'held_task']
  .map((name) => readText(`../../../crates/proto/proto/steadfast/api/v1/${name}.proto`))
  .join('');

const shortName = (field) => field.name.replace(/(Event|Command)Attributes$/, '');

/**
 * A value for a field that differs from those of its neighbours. A message is empty inside another
 * one of its type.
 */
function sample(field, path) {
  const type = field.resolve().resolvedType;
  if (type?.values) return Math.max(...Object.values(type.values));
  if (TIMES.includes(type?.fullName)) return { seconds: 2 ** 32 + field.id, nanos: 250e6 };
  if (type) return filled(type, path);
  const scalars = {
    string: `${field.name} é`,
    bytes: Buffer.from([0, 255, field.id % 256]),
    bool: true,
    double: 1.5,
    float: 1.5,
    int64: 2 ** 40 + field.id,
  };
  return scalars[field.type] ?? 300 + field.id;
}

function filled(type, path = []) {
  if (path.includes(type)) return {};
  const entries = type.fieldsArray.map((field) => {
    const value = sample(field, [...path, type]);
    return [field.name, field.map ? { 1: value } : field.repeated ? [value] : value];
  });
  return Object.fromEntries(entries);
}

/**
 * Checks what the SDK has read against what was written. Returns the part of it that the SDK knows,
 * and notes those fields in `seen`.
 */
function known(type, written, read, seen) {
  if (TIMES.includes(type.fullName)) {
    assert.equal(read, written.seconds * 1000 + 250);
    return written;
  }
  const fields = type.fullName === PAYLOADS ? { payloads: read } : read;
  const entries = Object.entries(fields).map(([name, value]) => {
    const field = type.fieldsArray.find((candidate) => shortName(candidate) === name);
    assert.ok(field, `${type.fullName} has no field ${name}`);
    seen.add(`${name}: [${field.id},`);
    const one = (writtenItem, readItem) => {
      if (field.resolvedType?.fields) return known(field.resolvedType, writtenItem, readItem, seen);
      assert.deepEqual(readItem, writtenItem, field.fullName);
      return writtenItem;
    };
    const whole = written[field.name];
    return [
      field.name,
      field.map
        ? { 1: one(whole[1], value[1]) }
        : field.repeated
          ? [one(whole[0], value[0])]
          : one(whole, value),
    ];
  });
  return Object.fromEntries(entries);
}

/** Checks both directions, and returns the fields that the SDK knows, as its source writes them. */
function compare(type, message) {
  const seen = new Set();
  const written = filled(type);
  const read = message.decode(Buffer.from(type.encode(written).finish()));
  const expected = type.encode(known(type, written, read, seen)).finish();
  assert.deepEqual(
    type.toObject(type.decode(Buffer.from(message.encode(read), 'latin1'))),
    type.toObject(type.decode(expected)),
  );
  return [...seen];
}

/** The official library lacks the server's own service, so its fields are looked up as text. */
function isOwn(field) {
  const [name, number] = field.match(/\w+/g);
  return OWN_MESSAGES.includes(` ${name.replace(/[A-Z]/g, '_$&').toLowerCase()} = ${number};`);
}

describe('messages', () => {
  it('the SDK and the official library agree on every field, in both directions', () => {
    const seen = new Set();
    for (const [name, { service, request, response }] of Object.entries(rpcs)) {
      if (service === STEADFAST_SERVICE) continue;
      const official = (kind) => proto.lookupType(`temporal.api.workflowservice.v1.${name}${kind}`);
      for (const field of compare(official('Request'), request)) seen.add(field);
      for (const field of compare(official('Response'), response)) seen.add(field);
    }
    const ofRpcs = SOURCE.replace(/^(const time|export const denial) = [^;]*/gm, '');
    const declared = ofRpcs.match(/\w+: \[\d+,/g);
    assert.ok(declared.length > 100);
    assert.deepEqual(
      declared.filter((field) => !seen.has(field) && !isOwn(field)),
      [],
    );
  });

  it('the reason of a denial is read', () => {
    const value = api.errordetails.v1.PermissionDeniedFailure.encode({ reason: 'no key' }).finish();
    const bytes = proto.google.rpc.Status.encode({
      code: 7,
      message: 'denied',
      details: [{ type_url: 'a type', value }],
    }).finish();
    assert.equal(denial.decode(Buffer.from(bytes)).details.value.reason, 'no key');
    for (const text of ['Refused.', 'Refused. no key'])
      assert.equal(toRefusal(7, text, Buffer.from(bytes)).message, 'Refused. no key');
  });

  it('the commands have the official numbers', () => {
    for (const [name, number] of Object.entries(CommandType)) {
      assert.equal(
        number,
        api.enums.v1.CommandType[`COMMAND_TYPE_${name.replace(/[A-Z]/g, '_$&').toUpperCase()}`],
        name,
      );
    }
  });

  it('a negative number in a field that the SDK skips does no harm', () => {
    const bytes = api.history.v1.History.encode({
      events: [{ eventId: 1, version: -1 }, { eventId: 2 }],
    }).finish();
    assert.deepEqual(history.decode(Buffer.from(bytes)), {
      events: [{ eventId: 1 }, { eventId: 2 }],
    });
  });

  it('a message that is cut short is an error', () => {
    const bytes = api.history.v1.History.encode({
      events: [{ timerFiredEventAttributes: { timerId: '1-sleep' } }],
    }).finish();
    assert.throws(() => history.decode(Buffer.from(bytes.subarray(0, -1))), /cut short/);
  });
});
