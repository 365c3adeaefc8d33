/**
 * Brings up the right page when the user taps a notification, without reloading an open page, which
 * would lose what she is typing. It tries three things in order:
 * 1. Focus a window that already shows the address.
 * 2. Change the fragment of a window that has the same page.
 * 3. Open a new window.
 *
 * A service worker knows only the address at which a window was loaded, and a router may have led
 * the window elsewhere since. So the service worker asks each page for its address.
 */

interface AppWindow {
  readonly id: string
  readonly url: string
  focus(): Promise<unknown>
  navigate(url: string): Promise<unknown>
  postMessage(message: unknown, transfer: readonly MessagePort[]): void
}

export interface Windows {
  matchAll(options: object): Promise<readonly AppWindow[]>
  openWindow(url: string): Promise<unknown>
}

const question = 'dynamesh:address'
/**
 * How long the service worker waits for a page to tell its address. A frozen page never answers.
 * The wait must be short, because Firefox lets the worker open a new window only within one second
 * of the tap.
 */
const answerMsMax = 400

/** Runs in a page, and answers the service worker's question for the page's address. */
export function tellAddressOnRequest(): void {
  navigator.serviceWorker.addEventListener('message', ({ data, ports: [port] }) => {
    if ((data as { type?: unknown } | null)?.type === question) port?.postMessage(location.href)
  })
}

/** Runs in the service worker. It opens a new window unless an open window can show `href`. */
export async function bringUp(href: string, windows: Windows): Promise<void> {
  // Safari lists the window of an app that the user has closed, and then refuses to focus it.
  const isShown = await showInOpenWindow(href, windows).catch(() => false)
  if (!isShown) await windows.openWindow(href)
}

async function showInOpenWindow(href: string, windows: Windows): Promise<boolean> {
  const isSamePage = (url: string): boolean => url.split('#')[0] === href.split('#')[0]
  const all = await windows.matchAll({ type: 'window', includeUncontrolled: true })
  const candidates = await Promise.all(
    all.map(async client => ({ client, address: await addressOf(client) }))
  )
  const showing = candidates.find(({ address }) => address === href)
  if (showing !== undefined) {
    await showing.client.focus()
    return true
  }
  // Only a change of the fragment keeps the page loaded.
  if (!href.includes('#')) return false
  // A service worker can navigate only the windows that it controls.
  const controlled = await windows.matchAll({ type: 'window' })
  const movable = candidates.find(
    ({ client, address }) =>
      isSamePage(address ?? client.url) && controlled.some(({ id }) => id === client.id)
  )
  // The focus comes first, because a navigation uses up the tap's right to focus a window.
  await movable?.client.focus()
  await movable?.client.navigate(href)
  return movable !== undefined
}

/** Resolves to `undefined` if the page does not answer in time. */
function addressOf(client: AppWindow): Promise<string | undefined> {
  const { port1, port2 } = new MessageChannel()
  return new Promise<string | undefined>(resolve => {
    setTimeout(() => resolve(undefined), answerMsMax)
    port1.addEventListener('message', ({ data }) => resolve(String(data)))
    port1.start()
    client.postMessage({ type: question }, [port2])
  }).finally(() => port1.close())
}
