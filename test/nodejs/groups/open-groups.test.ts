/** What `openGroups` returns before it reads anything. The browser's tests have the rest. */
import { expect, test } from 'vitest'
import { openGroups } from '../../../src/entry/groups.ts'

test('an app may add its own fields under the names of the options that it does not use', () => {
  const own = { people: ['Ada'], files: ['plan.pdf'], notifications: 2 }
  expect(Object.assign(openGroups(), own)).toMatchObject(own)
})
