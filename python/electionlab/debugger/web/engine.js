// The C++ engine as WebAssembly. cpp/bindings/wasm/entry.cpp is the other half.

export class Engine {
    // Each instance holds one session.
    static async start(module) {
        const engine = new Engine(), imports = {};
        const provided = {
            exponential: (value, address) =>
                engine.bytes.set(new TextEncoder().encode(value.toExponential()), address),
            emscripten_notify_memory_growth: () => {},
        };
        // The C library also imports system calls, but it makes them only when it aborts.
        for (const { module: group, name } of WebAssembly.Module.imports(module)) {
            (imports[group] ??= {})[name] = provided[name] ?? (() => {
                throw new Error(`the engine stopped in ${name}`);
            });
        }
        engine.exports = (await WebAssembly.instantiate(module, imports)).exports;
        engine.exports._initialize();
        return engine;
    }

    get bytes() {
        return new Uint8Array(this.exports.memory.buffer); // the buffer changes when memory grows
    }

    // Replays a run, given the first line of its trace file.
    open(header, options = {}) {
        JSON.parse(header); // throws unless it is exactly one value
        return this.call(
            `{"do": "open", "trace": ${header}, "options": ${JSON.stringify(options)}}`);
    }

    ask(request) {
        return this.call(JSON.stringify(request, (_, value) =>
            (typeof value === "bigint" ? { bigint: String(value) } : value))
            .replace(/\{"bigint":"(\d+)"\}/g, "$1"));
    }

    // Passes valid JSON token by token, because JSON.parse would round a 63-bit seed.
    call(json) {
        const api = this.exports, starts = [];
        for (const [token] of json.matchAll(/"(?:[^"\\]|\\.)*"|[-+.\w]+|[[\]{}]/g)) {
            if (token === "[" || token === "{") starts.push(api.stack_size());
            else if (token === "]" || token === "}") api.collect(starts.pop(), token === "}");
            else if (token === "null") api.push_null();
            else if (token === "true" || token === "false") api.push_bool(token === "true");
            else if (token[0] === '"') {
                const text = new TextEncoder().encode(JSON.parse(token));
                const address = api.text_buffer(text.length);
                this.bytes.set(text, address);
                api.push_text();
            } else if (/^-?\d+$/.test(token) && BigInt.asIntN(64, token) === BigInt(token)) {
                api.push_whole(BigInt(token));
            } else api.push_number(Number(token));
        }
        const address = api.answer(), { bytes } = this;
        const reply = bytes.subarray(address, bytes.indexOf(0, address));
        return JSON.parse(new TextDecoder().decode(reply));
    }
}
