add_test(NAME tidy
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py ${PROJECT_SOURCE_DIR})
add_test(NAME tidy.self-test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py)
add_test(NAME tidy.links
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/links.py ${PROJECT_SOURCE_DIR})
add_test(NAME tidy.links-self-test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/links_test.py)
set_tests_properties(tidy tidy.self-test tidy.links tidy.links-self-test PROPERTIES LABELS tidy TIMEOUT 900)
add_test(NAME tidy.log-events
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/log_events.py ${PROJECT_SOURCE_DIR})
add_test(NAME tidy.log-events-self-test
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/log_events_test.py)
set_tests_properties(tidy.log-events tidy.log-events-self-test PROPERTIES LABELS tidy TIMEOUT 900)
add_test(NAME tidy.sample-module COMMAND ${PROJECT_SOURCE_DIR}/tests/sample/run.sh --check)
set_tests_properties(tidy.sample-module PROPERTIES LABELS tidy TIMEOUT 900)
