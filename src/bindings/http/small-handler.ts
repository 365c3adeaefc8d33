/** What the handlers with a few routes share: errors as answers, and the headers for other sites. */
import { failureOf } from './failures.ts'
import type { HttpHandler, Settings } from './options.ts'
import { sharingHeaders } from './origins.ts'

/** Makes a handler that never rejects. Each of its answers has the headers `always`. */
export function answering<Extra>(
  answer: HttpHandler<Extra>,
  { origins, onError }: Settings,
  always: Readonly<Record<string, string>>
): HttpHandler<Extra> {
  return async (request, extra) => {
    const response = await answer(request, extra).catch((thrown: unknown) => {
      const { status, headers, error } = failureOf(thrown, false)
      // The client gets its answer even if `onError` throws.
      if (status === 500)
        Promise.resolve(thrown)
          .then(onError)
          .catch(() => {})
      return Response.json({ error }, { status, headers })
    })
    for (const [name, value] of Object.entries({ ...always, ...sharingHeaders(request, origins) }))
      response.headers.set(name, value)
    return response
  }
}

export function preflight({ headers }: Request, methods: string): Response {
  return new Response(null, {
    status: 204,
    headers: {
      'access-control-allow-methods': methods,
      'access-control-allow-headers': headers.get('access-control-request-headers') ?? ''
    }
  })
}
