/** Strangers who load the page and sign up through the balancer, and the ledger of their accounts. */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { poll } from '../../setup/poll.ts'
import { url } from './devices.ts'

const restMs = 4000

/** Each file that the page names must come. Gives their names, which tell the version. */
export async function loadWholePage(): Promise<string> {
  const load = async (path: string): Promise<string> => {
    const answer = await fetch(new URL(path, url))
    assert.equal(answer.status, 200, path)
    return answer.text()
  }
  const paths = (await load('/')).match(/(?<=")\/(assets\/|style\.css)[^"]*/g) ?? assert.fail()
  await Promise.all(paths.map(load))
  return paths.join()
}

export class Visitors {
  readonly #password: string
  /** The id of each address, and the cookie of its first login. */
  readonly #accounts = new Map<string, { readonly id: string; readonly cookie: string }>()
  #begun = 0
  #repeated = 0

  constructor(password: string) {
    this.#password = password
  }

  get summary(): string {
    return `${this.#accounts.size} first visits and sign-ups, ${this.#repeated} requests sent again`
  }

  async during<T>(event: () => Promise<T>): Promise<T> {
    const over = new AbortController()
    const visiting = async (): Promise<void> => {
      while (!over.signal.aborted) await this.#visit().then(() => pause(restMs))
      await this.#visit()
    }
    return (await Promise.all([event().finally(() => over.abort()), visiting()]))[0]
  }

  /** Resolves when a sign-up has just been sent. */
  async nextSignUp(): Promise<void> {
    const before = this.#begun
    await poll('a sign-up', () => this.#begun > before)
  }

  /** Each login still leads to its user, and the first and the last password to the same ones. */
  async haveOneAccountEach(): Promise<void> {
    const all = [...this.#accounts]
    for (const [email, { id, cookie }] of all) {
      const answer = await fetch(`${url}mesh/session`, { headers: { cookie } })
      assert.equal(((await answer.json()) as { user?: string }).user, id, email)
    }
    for (const [email, { id }] of [...all.slice(0, 1), ...all.slice(-1)])
      assert.equal(await idIn(await this.#send('sign-in', email)), id)
  }

  async #visit(): Promise<void> {
    await loadWholePage()
    const [email, repeated] = [`visitor${++this.#begun}@tasks.example`, this.#repeated]
    let answer = await this.#send('sign-up', email)
    // The machine may have made the account before it died. Then her password must work.
    if (answer.status === 422 && this.#repeated > repeated)
      answer = await this.#send('sign-in', email)
    const cookie = answer.headers
      .getSetCookie()
      .map(line => line.split(';')[0])
      .join('; ')
    this.#accounts.set(email, { id: await idIn(answer), cookie })
  }

  async #send(form: string, email: string): Promise<Response> {
    for (let failures = 0; ; await pause(restMs)) {
      const answer = await fetch(`${url}api/auth/${form}/email`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', origin: new URL(url).origin },
        body: JSON.stringify({ email, password: this.#password, name: 'Visitor' })
      })
      // All these visitors have one address, and so share its rate limit.
      if (answer.status === 429) continue
      if (answer.status < 500 || ++failures > 2) return answer
      this.#repeated++
    }
  }
}

async function idIn(answer: Response): Promise<string> {
  const text = await answer.text()
  assert.equal(answer.status, 200, text)
  return (JSON.parse(text) as { user: { id: string } }).user.id
}
