import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { SpillingRows } from '../../../../src/platforms/nodejs/backup/spilling-rows.ts'

test('rows are those of a Map, whenever they move to the temporary file', async () => {
  const key = fc.string({ unit: fc.constantFrom('a', '\0', '\xff'), minLength: 1, maxLength: 3 })
  const steps = fc.array(fc.tuple(key, fc.option(fc.uint8Array())), { size: 'medium' })
  await fc.assert(
    fc.property(fc.nat(5000), steps, (bytesMax, changes) => {
      const [rows, map] = [new SpillingRows(bytesMax), new Map()]
      for (const [name, value] of changes) {
        for (const each of [rows, map])
          if (value === null) each.delete(name)
          else each.set(name, value)
        expect(rows.get(name)).toEqual(map.get(name))
      }
      expect(new Map(rows)).toEqual(map)
      rows.clear()
    })
  )
})
