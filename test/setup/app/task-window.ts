/** A browser window with the starter app. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright'
import { projectFolder } from '../project.ts'

export class TaskWindow {
  readonly page: Page
  /** Uncaught exceptions, and what a content security policy has blocked. */
  readonly complaints: string[] = []

  constructor(page: Page) {
    this.page = page
    page.setDefaultTimeout(90_000)
    page.on('pageerror', error => this.complaints.push(error.message))
    page.on('console', line => {
      if (line.text().includes('Content Security Policy')) this.complaints.push(line.text())
    })
  }

  /** React keeps the content of a `textarea` equal to its value. */
  task(title: string): Locator {
    const field = `textarea:text-is("${title}")`
    return this.page.getByRole('listitem').filter({ has: this.page.locator(field) })
  }

  /** Fills in the form at `/signup` or `/login`, by keyboard. */
  async enter(...fields: [email: string, password: string, name?: string]): Promise<void> {
    const { keyboard } = this.page
    await this.page.locator('[name=email]:focus').waitFor()
    for (const text of fields) {
      await keyboard.press('ControlOrMeta+a')
      await keyboard.type(text ?? '')
      await keyboard.press('Tab')
    }
    await Promise.all([this.page.waitForEvent('load'), keyboard.press('Enter')])
  }

  /** Presses the key until the target has the focus. Fails if one round does not get there. */
  async tabTo(target: Locator, key: 'Tab' | 'Shift+Tab' = 'Tab'): Promise<void> {
    for (let left = 40; !(await target.evaluate(each => each.matches(':focus'))); left--) {
      assert.ok(left > 0, `no ${key} leads to ${String(target)}`)
      await this.page.keyboard.press(key)
    }
    await this.hasFocusOn(target)
  }

  /** The focus must be visible too. */
  async hasFocusOn(target: Locator): Promise<void> {
    const focused = target.and(this.page.locator(':focus'))
    assert.equal(await focused.evaluate(each => getComputedStyle(each).outlineStyle), 'solid')
  }

  async add(title: string): Promise<void> {
    await this.page.getByLabel('New task').fill(title)
    await this.page.getByRole('button', { name: 'Add' }).click()
  }

  async press(title: string, name: string): Promise<void> {
    await this.task(title).getByRole('button', { name }).click()
  }

  async tick(title: string): Promise<void> {
    await this.task(title).getByLabel('Done').click()
    await this.seesDone(title)
  }

  async show(team: string): Promise<void> {
    await this.page.getByLabel('Team').selectOption({ label: team })
  }

  /** An open WebSocket would outlast the switch, so the page loads again, from its service worker. */
  async goOffline(): Promise<void> {
    await this.sees('on the server')
    await this.isInstalled()
    await this.page.context().setOffline(true)
    await this.page.reload()
  }

  /** Opens the members of the team, or the comments on a task. */
  async unfold(what: 'Members' | 'Comments', title?: string): Promise<void> {
    const within = title === undefined ? this.page : this.task(title)
    const details = within.locator('details', { has: this.page.getByText(new RegExp(`^${what}`)) })
    if ((await details.getAttribute('open')) === null) await details.locator('summary').click()
  }

  /** Resolves to the link of a new invitation. */
  async invite(): Promise<string> {
    await this.unfold('Members')
    await this.button('Invite').click()
    return this.page.getByLabel('Link to send').inputValue()
  }

  /** Confirms the invitation that this window has opened, and waits for its team. */
  async join(): Promise<void> {
    await this.button('Join').click()
    await this.button('Join').waitFor({ state: 'detached' })
  }

  async setRole(name: string, role: string): Promise<void> {
    await this.unfold('Members')
    await this.page.getByLabel(`Role of ${name}`).selectOption(role)
  }

  async comment(title: string, text: string): Promise<void> {
    await this.unfold('Comments', title)
    await this.task(title).getByLabel('New comment').fill(text)
    await this.press(title, 'Send')
  }

  /** Presses a button that opens a dialog, and says yes there. */
  async answer(button: Locator, text?: string): Promise<void> {
    await button.click()
    const dialog = this.page.getByRole('dialog')
    if (text !== undefined) await dialog.getByRole('textbox').fill(text)
    await dialog.getByRole('button').last().click()
    await this.page.locator('dialog').waitFor({ state: 'detached' })
  }

  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true })
  }

  async attachPhoto(title: string): Promise<void> {
    // The field is disabled until the session has opened, and Playwright would set it all the same.
    await this.task(title)
      .locator('[type=file]:enabled')
      .setInputFiles(join(projectFolder, 'docs/demo.png'))
  }

  async sees(text: string | RegExp): Promise<void> {
    await this.page.getByText(text).waitFor()
  }

  async seesDone(title: string): Promise<void> {
    await this.task(title).getByRole('checkbox', { checked: true }).waitFor()
  }

  async seesPhoto(): Promise<void> {
    await this.page.waitForFunction(() => (document.querySelector('img')?.naturalWidth ?? 0) > 0)
  }

  /** Resolves when the service worker has all files of the page. */
  async isInstalled(): Promise<void> {
    await this.page.evaluate(() => navigator.serviceWorker.ready.then(() => undefined))
  }
}
