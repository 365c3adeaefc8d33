/** A collection's `check`, for an edit whose bytes are made more than once. */
import { expect, test } from 'vitest'
import { checkedFormat } from '../../../src/store/peer/collections/checked-format.ts'
import { Actors } from '../../../src/store/crdt/actors.ts'
import { text } from '../../../src/store/crdt/data-types.ts'
import { dataTypeFormat } from '../../../src/store/peer/collections/formats.ts'
import { textOf } from '../../../src/store/support/text.ts'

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
