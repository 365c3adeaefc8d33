/** What a user does on the demo page. The longer run `phone` takes these steps too. */
import { isDeepStrictEqual } from 'node:util'
import type { Locator, Page } from 'playwright'
import { poll } from '../../setup/poll.ts'

export const patient = { timeout: 60_000, interval: 250 }

const cutSwitch = (page: Page) => page.getByRole('switch', { name: 'Cut the network' })

export async function openKey(page: Page, key: string): Promise<void> {
  await page.getByLabel('Name of the key to open').fill(key)
  await page.getByRole('button', { name: 'Open', exact: true }).click()
  await page.getByRole('heading', { name: key }).waitFor()
}

export async function put(page: Page, text: string): Promise<void> {
  await page.locator('#value').fill(text)
  await page.getByRole('button', { name: /^Put/ }).click()
  await page.getByText(/^Put acknowledged by/).waitFor(patient)
}

export async function setCut(pages: readonly Page[], isCut: boolean): Promise<void> {
  for (const page of pages) {
    await cutSwitch(page).setChecked(isCut)
    if (isCut) await page.getByText('Network cut: alone').waitFor()
  }
}

/** Waits until `page` shows exactly these texts as values, in any order. */
export async function valuesAre(page: Page, ...texts: readonly string[]): Promise<void> {
  const shown = async () => (await page.locator('.sibling .value').allInnerTexts()).map(plainValue)
  await poll(
    `the values ${JSON.stringify(texts)}`,
    async () => isDeepStrictEqual((await shown()).sort(), texts.toSorted()),
    patient.timeout
  )
}

export const plainValue = (shown: string): string =>
  shown
    .replaceAll(/\s*only here/g, '')
    .replaceAll(/\n+/g, '\n')
    .trim()

/** Own name of the peer in `page`. */
export const nameOf = (page: Page): Promise<string> => page.locator('.self strong').innerText()

/** The entries of the clocks in `part`, such as "edge-1: 2". */
export async function clockIn(part: Locator): Promise<readonly string[]> {
  return (await part.locator('.clock-entry').allTextContents()).sort()
}

/** Each page puts its text while it is cut off. Resolves when all show the siblings. */
export async function makeSiblings(...writes: readonly (readonly [Page, string])[]): Promise<void> {
  const pages = writes.map(([page]) => page)
  await setCut(pages, true)
  for (const [page, text] of writes) {
    await put(page, text)
    await valuesAre(page, text)
  }
  await setCut(pages, false)
  for (const page of pages) await valuesAre(page, ...writes.map(([, text]) => text))
}
