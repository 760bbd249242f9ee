//! Reads that commands do without where a policy refuses them: the answer is poorer then, and says so.

use super::calls::OPTIONAL;
use super::{CloudError, ErrorClass};

/// The answer. Where it is refused, and [`OPTIONAL`]: an empty one, with what nobody knows because of that.
pub fn or_poorer<T: Default>(answer: Result<T, CloudError>) -> Result<(T, Option<String>), CloudError> {
    match answer {
        Ok(answer) => Ok((answer, None)),
        Err(error) => match unknown_without(&error.action).filter(|_| error.class == ErrorClass::Denied) {
            Some(unknown) => Ok((T::default(), Some(unknown))),
            None => Err(error),
        },
    }
}

/// What nobody knows without this action (`ec2:DescribeInstanceStatus`); `None`: it is not optional.
pub fn unknown_without(action: &str) -> Option<String> {
    let (_, unknown) = OPTIONAL.iter().find(|(call, _)| call.name() == action)?;
    Some(format!("{unknown}: these credentials may not call {action}"))
}

/// One sentence for several actions that are refused, without which the same is not known.
pub fn together(told: &[String]) -> Option<String> {
    let (first, others) = told.split_first()?;
    let actions = others.iter().filter_map(|one| one.rsplit(' ').next());
    Some(actions.fold(first.clone(), |all, action| format!("{all}, {action}")))
}

/// The answer; `None` where what was asked for does not exist.
pub fn if_there<T>(answer: Result<T, CloudError>) -> Result<Option<T>, CloudError> {
    unless(ErrorClass::NotFound, answer)
}

/// The answer of a read that the policy of a feature allows; `None` where it is refused.
pub fn if_allowed<T>(answer: Result<T, CloudError>) -> Result<Option<T>, CloudError> {
    unless(ErrorClass::Denied, answer)
}

fn unless<T>(class: ErrorClass, answer: Result<T, CloudError>) -> Result<Option<T>, CloudError> {
    match answer {
        Err(error) if error.class == class => Ok(None),
        answer => answer.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cloud::calls::CALLS;

    fn refused(action: String, class: ErrorClass) -> Result<Vec<u8>, CloudError> {
        Err(CloudError { class, action, code: "c".into(), message: "m".into(), request_id: None })
    }

    #[test]
    fn only_a_refusal_of_what_is_optional_is_done_without() {
        assert_eq!(or_poorer(Ok(vec![1])), Ok((vec![1], None)));
        for call in CALLS {
            let missing = OPTIONAL.iter().find(|(optional, _)| optional == call).map(|(_, missing)| *missing);
            let answer = or_poorer(refused(call.name(), ErrorClass::Denied));
            match missing {
                Some(missing) => {
                    let (empty, told) = answer.unwrap();
                    let told = told.unwrap();
                    assert!(
                        !call.is_change() && empty.is_empty() && told.contains(missing) && told.contains(&call.name()),
                        "{told}"
                    );
                }
                None => assert!(answer.is_err(), "{}", call.name()),
            }
            assert!(or_poorer(refused(call.name(), ErrorClass::Credentials)).is_err(), "{}", call.name());
        }
    }
}
