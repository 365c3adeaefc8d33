/**
 * Real React in real tabs, far from their server: what is drawn for a change, and whether a live
 * value can drive a text field.
 */
import type { Page } from 'playwright'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { rowId, startFarSite, type FarSite } from '../../setup/typing/far-site.ts'
import { eventually } from '../../setup/until.ts'

let site: FarSite

beforeAll(async () => {
  site = await startFarSite(20, 10)
})

afterAll(() => site.stop())

/** What has happened in a tab since the last call, without the browser's frames. */
function happenedIn(page: Page): Promise<string[]> {
  return page.evaluate(() =>
    typing.log
      .splice(0)
      .flatMap(({ what, detail }) => (what === 'frame' ? [] : `${what} ${detail}`))
  )
}

async function forgetLogs(): Promise<void> {
  for (const page of Object.values(site.tabs)) await happenedIn(page)
}

function shows(page: Page, id: string, title: string): Promise<void> {
  return eventually(async () => expect(await page.getByLabel(id).inputValue()).toBe(title))
}

test('a change by somebody else redraws one row in each tab', async () => {
  await forgetLogs()
  await site.notes.put(rowId(3), { title: 'changed' })
  for (const page of Object.values(site.tabs)) {
    await shows(page, rowId(3), 'changed')
    expect(await happenedIn(page)).toEqual([`drawn ${rowId(3)} changed`])
  }
})

test.each([
  ['leader', rowId(1)],
  ['follower', rowId(2)]
] as const)(
  'typing fast in the middle of a text in the %s keeps text and caret, and draws each letter once',
  async (role, id) => {
    const page = site.tabs[role]
    const [field, letters] = [page.getByLabel(id), 'the quick brown fox']
    expect(await page.evaluate(() => typing.peer.status().tab)).toBe(role)
    await field.focus()
    await field.evaluate((input: HTMLInputElement) => input.setSelectionRange(1, 1))
    await forgetLogs()
    // The first letters are typed while no answer can come, and the others while the answers
    // arrive.
    const release = site.hold()
    await page.keyboard.type(letters.slice(0, 5))
    release()
    await page.keyboard.type(letters.slice(5), { delay: 40 })
    const whole = `a${letters}b`
    await page.waitForFunction(
      count => typing.log.filter(({ what }) => what === 'answered').length === count,
      letters.length
    )
    await eventually(async () =>
      expect((await site.notes.get(id)).values).toEqual([{ title: whole }])
    )
    // This change comes after the echoes of all letters.
    await site.notes.put(rowId(0), { title: role })
    for (const each of Object.values(site.tabs))
      await Promise.all([shows(each, rowId(0), role), shows(each, id, whole)])

    const texts = Array.from(letters, (_, index) => `${id} a${letters.slice(0, index + 1)}b`)
    expect((await happenedIn(page)).filter(line => !line.startsWith('answered'))).toEqual([
      ...texts.flatMap(text => [`called ${text}`, `drawn ${text}`]),
      `drawn ${rowId(0)} ${role}`
    ])
    expect(await field.evaluate((input: HTMLInputElement) => input.selectionStart)).toBe(
      1 + letters.length
    )
  }
)

test('a larger limit draws only the new rows, and shows no fallback', async () => {
  const page = site.tabs.follower
  await forgetLogs()
  await page.getByRole('button', { name: 'More' }).click()
  await page.getByLabel(rowId(19)).waitFor()
  expect(await happenedIn(page)).toEqual(
    Array.from({ length: 10 }, (_, index) => `drawn ${rowId(10 + index)} ab`)
  )
  expect(site.errors).toEqual([])
})
