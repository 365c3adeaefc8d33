/** The value that a register shows while its field is missing. */
import { expect, test } from 'vitest'
import { json, register, text } from '../../../../src/entry/public.ts'

test.for([
  ['a codec', () => register<unknown>(json())],
  ['an object with a function', () => register<unknown>({ at: Date.now })],
  ['a function', () => register<unknown>(() => [])],
  ['a codec, for a text,', () => text(json() as never)]
] as const)('%s is refused as a fallback, where the type is declared', ([, declare]) => {
  expect(declare).toThrow(
    expect.objectContaining({
      code: 'ERR_OPTIONS',
      message: expect.stringContaining('register(null)') as string,
      cause: expect.objectContaining({ name: 'DataCloneError' }) as unknown
    })
  )
})
