import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import type { IConversionOptions, Method, Type } from "protobufjs";
import protobuf from "protobufjs";
import { protoSources } from "../../proto/sources.ts";

type Message = object;

/**
 * Loads a gRPC service definition from an embedded .proto file. `@grpc/proto-loader` also builds descriptors for every
 * message, which we do not need and which took a tenth of a node's startup time.
 * @param name the fully qualified service name.
 * @param options how incoming messages are converted.
 */
export function loadService(
  file: keyof typeof protoSources,
  name: string,
  options: IConversionOptions,
): ServiceDefinition {
  const root = protobuf.parse(protoSources[file]).root.resolveAll();
  const methods = root.lookupService(name).methodsArray;
  return Object.fromEntries(methods.map((method) => [method.name, definitionOf(method, name, options)]));
}

function definitionOf(
  method: Method,
  service: string,
  options: IConversionOptions,
): MethodDefinition<Message, Message> {
  const { name, requestStream = false, responseStream = false } = method;
  const request = codecOf(method.resolvedRequestType, options);
  const response = codecOf(method.resolvedResponseType, options);
  return {
    path: `/${service}/${name}`,
    // The method name on generated clients.
    originalName: name.charAt(0).toLowerCase() + name.slice(1),
    requestStream,
    responseStream,
    requestSerialize: request.encode,
    requestDeserialize: request.decode,
    responseSerialize: response.encode,
    responseDeserialize: response.decode,
  };
}

function codecOf(type: Type | null, options: IConversionOptions) {
  if (type === null) throw new Error("a method's types must be defined in its .proto file");
  return {
    encode: (message: Message): Buffer => type.encode(type.fromObject(message)).finish() as Buffer,
    decode: (bytes: Buffer): Message => type.toObject(type.decode(bytes), options),
  };
}
