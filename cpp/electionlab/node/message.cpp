#include "electionlab/node/message.h"

#include "electionlab/core/names.h"

namespace electionlab {

void check_command(const std::vector<KindInfo>& kinds, const std::string& name,
                   const Value& fields) {
    std::vector<std::string> known;
    for (const KindInfo& kind : kinds) {
        if (kind.name != name) {
            known.push_back(kind.name);
        } else if (!kind.is_dynamic()) {
            check_value(FieldInfo{name, FieldType::record, {}, kind.fields}, fields, name);
            for (const FieldInfo& field : kind.fields) {
                if (field.type != FieldType::optional && fields.find(field.name) == nullptr) {
                    invalid(name + "." + field.name, "None", "must be given");
                }
            }
            return;
        } else {
            return (void)Reader(fields, name);
        }
    }
    invalid("command", "'" + name + "'",
            kinds.empty() ? "this protocol takes no commands" : must_be_one_of(name, known));
}

}  // namespace electionlab
