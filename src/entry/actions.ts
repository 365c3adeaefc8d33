/**
 * `dynamesh/actions`: a page asks for a change, also offline, and a back end decides and makes it.
 *
 * @packageDocumentation
 */
export { actionGrants, actionsOf, serveActions } from '../bindings/actions/calls.ts'
export { defineAction, refuse } from '../bindings/actions/definition.ts'
export { operateActions, type OperatedPeer } from '../bindings/actions/operator.ts'
export type {
  ActionDefinition,
  ActionDefinitions,
  Applying,
  Deciding,
  Refusal
} from '../bindings/actions/definition.ts'
export type {
  ActionAnswer,
  ActionFailure,
  Actions,
  ActionServer,
  ActionsOperator,
  ActionsState,
  RefusalCode,
  RefusedAction,
  SendOptions,
  SentAction,
  ServeOptions,
  StuckAction
} from '../bindings/actions/types.ts'
