/**
 * What the small HTTP handlers, such as those for sessions and files, share: errors as JSON
 * answers, and CORS headers.
 */
import { failureOf } from './failures.ts'
import type { HttpHandler, Settings } from './options.ts'
import { corsHeaders } from './origins.ts'

/**
 * Wraps a handler so that it never rejects. Each answer gets the headers in `always`, unless it
 * sets them itself.
 */
export function answering<Extra>(
  answer: HttpHandler<Extra>,
  settings: Settings,
  always: Readonly<Record<string, string>>
): HttpHandler<Extra> {
  return async (request, extra) => {
    const response = await answer(request, extra).catch((thrown: unknown) => {
      // An unexpected error may follow a write, as when a file is stored and its cleanup fails.
      const mayHaveWritten = request.method !== 'GET' && request.method !== 'HEAD'
      const { status, headers, error } = failureOf(thrown, mayHaveWritten)
      if (status === 500) report(settings, thrown)
      return Response.json({ error }, { status, headers })
    })
    const usual = { ...always, ...corsHeaders(request, settings.origins) }
    for (const [name, value] of Object.entries(usual))
      if (!response.headers.has(name)) response.headers.set(name, value)
    return response
  }
}

/** The client gets its answer even if `onError` throws. */
export function report({ onError }: Settings, error: unknown): void {
  Promise.resolve(error)
    .then(onError)
    .catch(() => {})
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
