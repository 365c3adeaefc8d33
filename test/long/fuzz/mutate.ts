/**
 * Makes mutants of valid inputs: by changing bytes, and by changing fields of protobuf messages so
 * that all lengths stay right.
 */
import { Reader, Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'

/** Large enough to show a cost that grows with the square of the size. */
const pumpedBytes = 256 * 1024
const numbers = [0, 1, 2, 127, 128, 255, 65_536, 2 ** 24, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 2 ** 53]
const texts = [
  '__proto__',
  'constructor',
  '"',
  '\\',
  '\\ud800',
  '[',
  '{',
  ',',
  '\n',
  '\0',
  ' ',
  '-',
  '=',
  '/',
  '.',
  '1e999',
  '-0',
  'null',
  '\ufeff',
  '😀'
]
const words = [
  ...texts.map(text => Buffer.from(text)),
  ...['c080', 'eda080', '8000', 'ffffffff', '01000000'].map(hex => Buffer.from(hex, 'hex'))
]

interface Field {
  readonly number: number
  readonly value: number | Uint8Array
}

export function pick<Item>(random: Prng, items: readonly Item[]): Item {
  return items[random.below(items.length)] as Item
}

export function mutate(random: Prng, corpus: readonly Uint8Array[]): Uint8Array {
  let bytes = pick(random, corpus)
  do bytes = (random.below(2) === 0 ? inFields : inBytes)(random, bytes, pick(random, corpus))
  while (random.below(3) === 0 && bytes.length < pumpedBytes / 2)
  return new Uint8Array(bytes)
}

function inBytes(random: Prng, bytes: Uint8Array, other: Uint8Array): Uint8Array {
  const at = random.below(bytes.length + 1)
  const some = bytes.subarray(at, at + 1 + random.below(16))
  const spliced = (removed: number, added: Uint8Array): Uint8Array =>
    Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)])
  if (random.below(300) === 0 && some.length > 0)
    return spliced(0, Buffer.alloc(pumpedBytes - (pumpedBytes % some.length), some))
  const word = pick(random, words)
  return pick(random, [
    () => spliced(1, Uint8Array.of((bytes[at] ?? 0) ^ (1 << random.below(8)))),
    () => spliced(random.below(2), Uint8Array.of(random.below(256))),
    () => spliced(random.below(2) * word.length, word),
    () => spliced(some.length, new Uint8Array()),
    () => spliced(0, some),
    () => spliced(bytes.length, other.subarray(random.below(other.length))),
    () => bytes.subarray(0, at)
  ])()
}

function inFields(random: Prng, bytes: Uint8Array, other: Uint8Array): Uint8Array {
  const fields = fieldsOf(bytes)
  const at = random.below(fields.length)
  const field = fields[at]
  if (field === undefined) return inBytes(random, bytes, other)
  const { number, value } = field
  const changed = (): Field[] => [
    {
      number,
      value: typeof value === 'number' ? pick(random, numbers) : inFields(random, value, other)
    }
  ]
  const repeats =
    random.below(100) === 0
      ? Math.ceil(pumpedBytes / (typeof value === 'number' ? 10 : value.length + 4))
      : 2
  const instead = pick<() => Field[]>(random, [
    ...Array.from({ length: 5 }, () => changed),
    () => [],
    () => Array.from({ length: repeats }, () => field),
    () => [{ number: 1 + random.below(24), value }],
    () => [{ number, value: new Uint8Array() }],
    () => [field, { number: number + 1, value: pick(random, [0, 1, new Uint8Array()]) }]
  ])()
  const out = new Writer()
  for (const each of [fields.slice(0, at), instead, fields.slice(at + 1)].flat()) {
    if (typeof each.value === 'number')
      for (const part of [each.number * 8, each.value]) out.varint(part)
    else out.bytes(each.number, each.value, true)
  }
  return out.view()
}

/** None if the bytes are not a protobuf message. */
function fieldsOf(bytes: Uint8Array): readonly Field[] {
  const fields: Field[] = []
  try {
    for (let at = 0; at < bytes.length;) {
      const reader = new Reader(bytes, at)
      const [tag, next] = [reader.varint(), reader.varint()]
      at = bytes.length - reader.remaining
      if (tag % 8 !== 0 && (tag % 8 !== 2 || next > reader.remaining)) return []
      fields.push({
        number: Math.floor(tag / 8),
        value: tag % 8 === 0 ? next : bytes.subarray(at, (at += next))
      })
    }
    return fields
  } catch {
    return []
  }
}
