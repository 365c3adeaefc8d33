/** The foreign keys that a plugin declares are enforced, or refused. */
import { expect, test } from 'vitest'
import { schemaOf } from '../../../../src/integrations/better-auth/declared-schema.ts'

test.each(['restrict', 'no action', 'set default'] as const)('onDelete %s is refused', onDelete => {
  const userId = { type: 'string', references: { model: 'user', field: 'id', onDelete } } as const
  const plugins = [{ id: 'billing', schema: { invoice: { fields: { userId } } } }]
  expect(() => schemaOf({ plugins })).toThrow(`invoice.userId has onDelete: '${onDelete}'`)
})
