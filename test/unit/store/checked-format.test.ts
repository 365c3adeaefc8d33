/** A collection's `check`, for an edit whose bytes are made more than once. */
import { expect, test } from 'vitest'
import { checkedFormat } from '../../../src/store/collections/checked-format.ts'
import { Actors } from '../../../src/store/collections/data-types/actors.ts'
import { text } from '../../../src/store/collections/data-types/data-types.ts'
import { dataTypeFormat } from '../../../src/store/collections/formats.ts'
import { textOf } from '../../../src/support/text.ts'

test('an update that is made again is checked again, since its function may give another value', () => {
  const format = checkedFormat(
    dataTypeFormat({ of: text() }),
    ({ value }) => {
      if (value !== undefined && textOf(value)?.includes('lost')) throw new Error('No such status.')
    },
    { list: 'jobs', id: '1', expiresAt: undefined }
  )
  const random = { bytes: (count: number) => new Uint8Array(count) }
  const actors = new Actors({ peerId: 'ben', hasRefused: false }, random)
  const writer = actors.writer(['jobs', '1'], 1, false)
  format.write([], 'open', writer)
  expect(() => format.write([], 'lost', writer)).toThrow('No such status.')
})
