// The controls of the playground. Each takes a title, its value, and `change(value)`.

import { clip, make } from "./elements.js";

export const control = (title, shown, ...below) => make("div", { class: "el-control" },
    make("div", { class: "el-control-head" }, make("span", { text: title }), shown), ...below);

// `choices` are [value, text].
export const menuControl = (title, choices, value, change) => control(title, null,
    make("select", { "aria-label": title, onchange: (e) => change(e.target.value) },
        ...choices.map(([own, text]) =>
            make("option", { value: own, text, selected: own === value }))));

// A slider over a list of values. `words(value)` is the text beside it.
export function sliderControl(title, values, words, value, change) {
    const shown = make("b", {}), slider = make("input", { type: "range", min: 0,
        max: values.length - 1, value: values.indexOf(value), "aria-label": title,
        disabled: values.length < 2, oninput: () => {
            describe();
            change(values[slider.value]);
        } });
    const describe = () => {
        shown.textContent = words(values[slider.value]);
        slider.setAttribute("aria-valuetext", shown.textContent);
    };
    describe();
    return control(title, shown, make("div", { class: "el-slide" }, slider));
}

// A range of milliseconds, with two handles to drag and two numbers to type.
export function rangeControl(title, [least, most], value, change) {
    const range = [...value];
    const input = (type, end) => make("input", { type, min: least, max: most, value: range[end],
        "aria-label": `${title}, ${end ? "longest" : "shortest"}` +
            (type === "range" ? "" : ", in ms"),
        [type === "range" ? "oninput" : "onchange"]: ({ target }) => {
            const given = target.value === "" ? range[end] : Math.round(Number(target.value));
            range[end] = clip(given, least, most);
            // A handle stops at the other one, but a typed number moves it.
            const moves = type === "range" ? end : 1 - end;
            if (range[0] > range[1]) range[moves] = range[1 - moves];
            show();
            change([...range]);
        } });
    const [sliders, numbers] = ["range", "number"].map((type) => [input(type, 0), input(type, 1)]);
    const track = make("div", { class: "el-slide el-two" }, ...sliders);
    const show = () => range.forEach((ms, end) => {
        sliders[end].value = numbers[end].value = ms;
        track.style.setProperty(end ? "--el-to" : "--el-from", (ms - least) / (most - least));
    });
    show();
    return control(title, make("span", {}, numbers[0], " to ", numbers[1], " ms"), track);
}

export const MAX_SEED = 2n ** 63n - 1n;
export const seedIn = (text) => (/^\d{1,19}$/.test(text) && BigInt(text) <= MAX_SEED ? BigInt(text)
    : undefined);

export function seedControl(title, value, change) {
    const set = (seed) => {
        field.value = value = seed;
        change(seed);
    };
    const field = make("input", { type: "text", inputmode: "numeric", "aria-label": title,
        value, class: "el-seed", onchange: () => {
            const seed = seedIn(field.value.trim());
            field.setCustomValidity(seed === undefined
                ? `The seed must be a whole number from 0 to ${MAX_SEED}.` : "");
            if (field.reportValidity()) set(seed);
        } });
    return control(title, make("span", {}, field, " ", make("button", { type: "button",
        class: "el-link", text: "Next seed", onclick: () => set((value + 1n) & MAX_SEED) })));
}
