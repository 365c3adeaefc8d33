/** The page without React of the guide "Groups", built as the guide says, and a person who uses it. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { BrowserContext, Page } from 'playwright'
import { preview, type PreviewServer } from 'vite'
import { Shell, stepsOf } from '../followed-page.ts'
import { linkPackages } from '../linked-app.ts'
import { poll } from '../poll.ts'
import type { TabPage } from '../tab-page.ts'

const patienceMs = 120_000

/**
 * Differs from the guide in the relay's URL and in `options`, which are added to those of the peer.
 * It also makes `groups`, `peer` and `items` global.
 */
export async function serveFriendsPage(
  folder: string,
  relayUrl: string,
  options: object = {}
): Promise<TabPage & { holdEngine(): () => void }> {
  const steps = stepsOf('docs/guides/groups.md')
  let html = steps.find(({ file }) => file === 'friends.html')?.text ?? ''
  for (const [before, after] of [
    ['http://localhost:4310', relayUrl],
    // A script that is loaded on demand must not import the page's own, which would then deadlock.
    ['start().catch', 'await $&'],
    [
      "openGroups({ name: 'friends' })",
      `openGroups(${JSON.stringify({ name: 'friends', ...options })})`
    ],
    [
      'const items =',
      'Object.assign(globalThis, { peer, groups, inviteLink })\n$& globalThis.items ='
    ]
  ] as const) {
    assert.ok(html.includes(before), `the guide's page has ${before}`)
    html = html.replace(before, after)
  }
  mkdirSync(folder, { recursive: true })
  linkPackages(folder)
  writeFileSync(join(folder, 'index.html'), html)
  await new Shell(folder, 'npx vite build').succeeds()
  let engineHeld = Promise.resolve()
  const configurePreviewServer = ({ middlewares }: PreviewServer): void =>
    void middlewares.use(({ url = '' }, _response, serve) =>
      url.includes('browser-engine') ? void engineHeld.then(() => serve()) : serve()
    )
  const server = await preview({
    plugins: [{ name: 'hold-engine', configurePreviewServer }],
    root: folder,
    configFile: false,
    preview: { host: '127.0.0.1', port: 0 }
  })
  return {
    url: server.resolvedUrls?.local[0] ?? '',
    close: () => void server.close(),
    holdEngine: () => {
      const { promise, resolve } = Promise.withResolvers<void>()
      engineHeld = promise
      return resolve
    }
  }
}

/** One visit to the page, from the start of a browser to its end. */
export class Visit {
  readonly page: Page
  /** Uncaught errors, and the library's warnings. */
  readonly complaints: string[] = []

  private constructor(page: Page) {
    this.page = page
    page.setDefaultTimeout(patienceMs)
    page.on('pageerror', error => this.complaints.push(`uncaught: ${error.message}`))
    page.on('console', message => {
      // The stories stop relays and replace links, and the peer's logger warns of that.
      const isOfStory = /^dynamesh: (a mailbox is|a peer was refused|.*\brelay\b)/.test(
        message.text()
      )
      if (message.text().startsWith('dynamesh') && !isOfStory) this.complaints.push(message.text())
    })
  }

  static async open(profile: BrowserContext, link: string): Promise<Visit> {
    const visit = new Visit(await profile.newPage())
    await visit.page.goto(link)
    return visit
  }

  /** The link that the page offers for a friend. The page's address must not have its secret. */
  async link(): Promise<string> {
    const link = await this.page.locator('#invite[href]').getAttribute('href')
    assert.doesNotMatch(this.page.url(), /secret=/)
    return link ?? ''
  }

  async add(title: string): Promise<void> {
    await this.page.getByLabel('New item').fill(title)
    await this.page.getByRole('button', { name: 'Add' }).click()
    await this.page.getByRole('listitem').getByText(`${title} Remove`).waitFor()
  }

  async remove(title: string): Promise<void> {
    const item = this.page.getByRole('listitem').filter({ hasText: title })
    await item.getByRole('button').click()
    await item.waitFor({ state: 'detached' })
  }

  /** The page has no button for this. */
  async rename(title: string, newTitle: string): Promise<void> {
    await this.page.evaluate(`items.entries({ limit: 1000 }).then(({ entries }) => {
      const { id } = entries.find(({ value }) => value.title === ${JSON.stringify(title)})
      return items.update(id, () => ({ title: ${JSON.stringify(newTitle)} }))
    })`)
  }

  /** The page has no button for this either. Returns the new link. */
  replaceLink(): Promise<string> {
    return this.page.evaluate(`groups.list()
      .then(([{ id }]) => groups.replaceLink(id))
      .then(({ invite }) => inviteLink(location.href, invite))`)
  }

  /** Waits until the list has exactly these titles. */
  async lists(...titles: readonly string[]): Promise<void> {
    const expected = titles.map(title => `${title} Remove`).toSorted()
    const shown = async (): Promise<readonly string[]> =>
      (await this.page.getByRole('listitem').allTextContents()).toSorted()
    await poll(
      'the list',
      async () => isDeepStrictEqual(await shown(), expected),
      patienceMs
    ).catch(async () => assert.deepEqual(await shown(), expected))
  }

  /** Waits until the page says that the mailbox has all its edits. */
  async hasUploaded(): Promise<void> {
    await this.#saved()
    await this.page.waitForFunction('peer.group().snapshot().isInMailbox')
    await this.says('You have no unshared edits.')
    await this.says('Mailbox: synced.')
  }

  says(text: string): Promise<void> {
    return this.page.getByText(text).waitFor()
  }

  async reload(): Promise<void> {
    await this.#saved()
    await this.page.reload()
  }

  async close(): Promise<void> {
    await this.#saved()
    await this.page.context().close()
  }

  /** Waits until the edits are on the disk, which is a moment after they show. */
  async #saved(): Promise<void> {
    await this.page.waitForFunction(`peer.sync().snapshot() !== 'saving'`)
  }
}
