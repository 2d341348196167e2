//go:build go1.26

package main

import (
	"reflect"
	"slices"
	"strings"
)

type object = map[string]any

// settings is what course_probe.py has learned about the solution.
var settings struct {
	Probe        bool // show the structs as they are
	ElectionOnly bool `json:"election_only"`
	Renumbered   bool // Start and ApplyMsg do not count the no-ops in the log
	Snapshots    bool // call Snapshot, as the course's tester does
	Methods      map[string][]reading
}

// A reading says how a method's structs map to the fields of Figure 2.
type reading struct {
	Kind               string
	When               object // it is for the requests whose fields have these values
	Args, Reply, Entry map[string]source
}

// A source says where the solution keeps a field.
type source struct {
	Path string
	Add  float64
	Yes  []any // for a flag, the values that mean true
}

// flat returns the numbers, flags, strings and lists of structs in a value, by their paths.
func flat(v reflect.Value, path string, into object) object {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer || kind == reflect.Interface:
		flat(v.Elem(), path, into)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				flat(v.Field(i), path+"."+field.Name, into)
			}
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		list := make([]object, v.Len())
		for i := range list {
			list[i] = flat(v.Index(i), "", object{})
		}
		into[path] = list
	case kind == reflect.Bool:
		into[path] = v.Bool()
	case kind == reflect.String:
		into[path] = v.String()
	case v.CanInt():
		into[path] = float64(v.Int())
	case v.CanUint():
		into[path] = float64(v.Uint())
	}
	return into
}

func fieldsOf(v any) object { return flat(reflect.ValueOf(v), "", object{}) }

// pick returns the fields that the sources name, except for numbers that no log can have.
func pick(fields object, sources map[string]source) object {
	picked := object{}
	for name, from := range sources {
		number, isNumber := fields[from.Path].(float64)
		if from.Yes != nil {
			picked[name] = slices.Contains(from.Yes, fields[from.Path])
		} else if isNumber && number+from.Add >= 0 {
			picked[name] = int(number + from.Add)
		}
	}
	return picked
}

// readRequest returns a request as a message of the line protocol, and the reading that fits it.
func readRequest(method string, args any) (object, *reading) {
	fields := fieldsOf(args)
	if settings.Probe {
		return object{"kind": "Request", "method": method, "fields": fields}, nil
	}
readings:
	for _, r := range settings.Methods[method] {
		for path, value := range r.When {
			if fields[path] != value {
				continue readings
			}
		}
		message := pick(fields, r.Args)
		if message["term"] == nil {
			break
		} else if settings.ElectionOnly && r.Kind == "RequestVote" {
			message["last_log_index"], message["last_log_term"] = 0, 0
		}
		message["kind"] = r.Kind
		for _, at := range []string{"last_log_", "prev_log_"} {
			if _, known := r.Args[at+"term"]; known && message[at+"index"] == 0 {
				message[at+"term"] = 0 // whatever a dummy entry holds
			}
		}
		if from, known := r.Args["entries"]; known {
			list, _ := fields[from.Path].([]object)
			entries := make([]object, len(list))
			for i, entry := range list {
				if entries[i] = pick(entry, r.Entry); entries[i]["value"] == nil {
					entries[i]["value"] = nil
				}
			}
			// Some solutions send their dummy entry, or no position when they send no entries.
			if len(entries) == 0 || message["prev_log_index"] != nil {
				message["entries"] = entries
			}
		}
		return message, &r
	}
	if strings.Contains(strings.ToLower(method), "snap") {
		return object{"kind": "InstallSnapshot"}, nil
	}
	return object{"kind": "Other", "method": method}, nil
}

// readReply returns the reply to a request as a message of the line protocol.
func readReply(request object, r *reading, reply any) object {
	if settings.Probe {
		return object{"kind": "Reply", "fields": fieldsOf(reply)}
	} else if r == nil {
		return object{"kind": "Other", "method": request["method"]}
	}
	message := pick(fieldsOf(reply), r.Reply)
	// A caller knows which request a reply is for, so solutions need only name a higher term.
	term, _ := message["term"].(int)
	message["kind"], message["term"] = r.Kind+"Reply", max(term, request["term"].(int))
	return message
}
