/**
 * Handles version skew. During a deploy, an app's machines run two versions. Ada may get the new
 * page from one machine, while the load balancer sends her requests for its scripts to an old
 * machine, which lacks them. That machine then fetches the scripts from the other machines.
 */

/**
 * Marks a request that comes from another machine. It is not forwarded again, so no loop can form.
 */
const forwardedHeader = 'dynamesh-asked'
const timeoutMs = 5000

/**
 * Asks all other machines for a URL, and returns the first success. No header of the visitor is
 * passed on, so the answer is one that anybody may get.
 */
export async function fromOtherMachines(
  machines: readonly string[],
  request: Request
): Promise<Response> {
  const { pathname, search } = new URL(request.url)
  const mayForward = request.method === 'GET' && !request.headers.has(forwardedHeader)
  const attempts = (mayForward ? machines : []).map(machine => ({
    machine,
    controller: new AbortController()
  }))
  const abortAllBut = (winner?: AbortController): void => {
    for (const { controller } of attempts) if (controller !== winner) controller.abort()
  }
  const timer = setTimeout(abortAllBut, timeoutMs)
  const found = await Promise.any(
    attempts.map(async ({ machine, controller }) => {
      const answer = await fetch(new URL(machine).origin + pathname + search, {
        headers: { [forwardedHeader]: '1' },
        redirect: 'error',
        signal: controller.signal
      })
      if (answer.status !== 200) throw new Error('This machine lacks the file too.')
      return { answer, controller }
    })
  ).catch(() => undefined)
  clearTimeout(timer)
  abortAllBut(found?.controller)
  if (found === undefined)
    return new Response('Not found\n', { status: 404, headers: { 'cache-control': 'no-store' } })
  // `fetch` has unpacked the body, so the headers on its encoding and its length are wrong now.
  const headers = [...found.answer.headers].filter(([name]) =>
    /^(content-(type|security-policy)|cache-control)$/.test(name)
  )
  return new Response(found.answer.body, { headers })
}
