/** The fuzzer finds each kind of fault that it looks for. */
import { expect, test } from 'vitest'
import { fuzz, type Target } from '../long/fuzz/fuzz.ts'

const seeds = [Uint8Array.of(8, 1)]
const hoard: unknown[] = []

function spin(): void {
  const before = process.cpuUsage()
  while (process.cpuUsage(before).user < 60_000) JSON.stringify(Array.from({ length: 1000 }))
}

const ifLonger =
  (act: () => unknown): Target['read'] =>
  bytes =>
    bytes.length > 2 ? void act() : bytes

test.each<[string, string, Pick<Target, 'read' | 'form'>]>([
  ['ignores trailing bytes', 'not canonical', { read: bytes => bytes.subarray(0, 2) }],
  ['does not check its seal', 'an altered input', { form: 'sealed', read: bytes => bytes }],
  [
    'reads its own output differently',
    'not stable',
    { form: 'stable', read: bytes => bytes.toReversed() }
  ],
  ['refuses everything', 'a valid input is refused', { read: () => undefined }],
  ['throws an untyped error', 'SyntaxError', { read: ifLonger(() => JSON.parse('')) }],
  ['takes too long', 'too costly', { read: ifLonger(spin) }],
  [
    'takes too much memory',
    'too costly',
    { read: ifLonger(() => hoard.push(new Uint8Array(8 * 1024 * 1024))) }
  ]
])('a decoder that %s is found', async (name, problem, decoder) => {
  const { failure } = await fuzz({ name, seeds, ...decoder }, 1, 200)
  hoard.length = 0
  expect(failure?.problem).toContain(problem)
})
