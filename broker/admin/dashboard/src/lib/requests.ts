// The admin API's requests by method and path, with the types that api_types.ts gives their parts.
//
// api_types.ts is not in Git: tests/dashboard/api_types.sh writes it from docs/openapi.json.
import type { paths } from "./api_types";

type Method = "get" | "put" | "post" | "patch" | "delete";

type Entry<Path extends keyof paths, Verb extends Method> = Path extends `/api/v1/${infer Rest}`
  ? Verb extends unknown
    ? paths[Path][Verb] extends { responses: unknown } ? [`${Uppercase<Verb>} ${Rest}`, paths[Path][Verb]] : never
    : never
  : never;

type Operations = { [Each in Entry<keyof paths, Method> as Each[0]]: Each[1] };

// A method and a path below /api/v1, such as "DELETE users/{name}".
export type ApiRequest = keyof Operations;

type JsonOf<Part> = Part extends { content: { "application/json": infer Json } } ? Json : never;
type Declared<Part> = [NonNullable<Part>] extends [never] ? unknown : NonNullable<Part>;
type ParametersIn<Operation> = Operation extends { parameters: { path?: infer Path; query?: infer Query } }
  ? Declared<Path> & Declared<Query>
  : never;
type BodyIn<Operation> = Operation extends { requestBody: infer Body } ? JsonOf<Body> : never;
type AnswerIn<Operation, Status> = Operation extends { responses: infer All } ? JsonOf<All[Status & keyof All]> : never;

// Those of the path and those of the query.
export type ParametersOf<R extends ApiRequest> = ParametersIn<Operations[R]>;
export type BodyOf<R extends ApiRequest> = BodyIn<Operations[R]>;
export type AnswerOf<R extends ApiRequest, Status = 200 | 201 | 202> = AnswerIn<Operations[R], Status>;

type KeysOf<Given> = Given extends unknown ? keyof Given : never;

// The compiler finds an unknown field only in a literal. This also finds one in a variable or a spread.
type Exactly<Given, Wanted> = Given & Record<Exclude<KeysOf<Given>, keyof Wanted>, never>;

export type PartsOf<R extends ApiRequest, Parameters, Body> =
  & { parameters?: Exactly<Parameters, ParametersOf<R>>; body?: Exactly<Body, BodyOf<R>> }
  & (Record<never, never> extends ParametersOf<R> ? unknown : { parameters: unknown })
  & ([BodyOf<R>] extends [never] ? unknown : { body: unknown });
