/** What `openGroups` returns before it reads anything. The browser's tests have the rest. */
import { expect, test } from 'vitest'
import { openGroups } from '../../../src/entry/groups.ts'

test('an app may add its own fields under the names of the options that it does not use', () => {
  const own = { people: ['Ada'], files: ['plan.pdf'], notifications: 2 }
  expect(Object.assign(openGroups(), own)).toMatchObject(own)
})

test.for([
  [{ followLinks: false }, 'follow groups.live()'],
  [{ otherFolders: ['shop'] }, "such as '/shop/'"],
  [{ otherFolders: ['/shop/'], name: 'shop' }, 'leave out otherFolders'],
  [{ invited: true }, 'give the option people'],
  [{ invited: false }, 'leave it out']
] as const)('%o is refused with the step that mends the program', ([options, step]) => {
  expect(() => openGroups(options as object)).toThrow(
    expect.objectContaining({
      code: 'ERR_OPTIONS',
      message: expect.stringContaining(step) as string
    })
  )
})

test('followLinks: true is still taken', () => {
  expect(() => openGroups({ followLinks: true })).not.toThrow()
})
