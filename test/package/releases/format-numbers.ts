/**
 * The rule for stored formats: what is written stays the same for as long as the number of its
 * format does.
 */
import { expect } from 'vitest'

interface Format {
  readonly number: number
  readonly content: unknown
}

const advice =
  'this stored format differs from that of a release: undo the change, or give it a new number and a migration'

export function expectSameFormat(released: Format, today: Format): void {
  expect(today.number, 'the number of a format never goes down').toBeGreaterThanOrEqual(
    released.number
  )
  if (today.number === released.number) expect(today.content, advice).toEqual(released.content)
}
